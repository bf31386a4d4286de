package provider

// These name the requests whose provider acts on the handler's response, which an inbox never passes
// back. GitHub, GitLab, Zoom, Paddle, Linear, SendGrid and Svix read only the status. A Telegram bot may
// reply to any update in its response, so no request shows whether it would.

func stripeAwaits(r *request) string {
	if r.field("type") == "issuing_authorization.request" {
		return "a request to authorize a card payment"
	}
	return ""
}

func shopifyAwaits(r *request) string {
	if r.field("rate.currency") != "" {
		return "a request for shipping rates"
	}
	return ""
}

func slackAwaits(r *request) string {
	switch r.field("type") {
	case "view_submission", "dialog_submission":
		return "the submission of a dialog"
	case "block_suggestion", "dialog_suggestion":
		return "a request for a menu's options"
	}
	if r.field("command") != "" {
		return "a slash command"
	}
	return ""
}

func metaAwaits(r *request) string {
	if r.field("encrypted_flow_data") != "" {
		return "a step of a WhatsApp Flow"
	}
	return ""
}

func twilioAwaits(r *request) string {
	switch {
	case r.field("SmsStatus") == "received":
		return "an incoming message"
	case r.field("CallStatus") == "ringing" && r.field("CallbackSource") == "": // only a status callback has a source
		return "an incoming call"
	}
	return ""
}

func hubSpotAwaits(r *request) string {
	if r.field("callbackId") != "" {
		return "a workflow's action"
	}
	return ""
}

func discordAwaits(r *request) string {
	if r.field("token") != "" {
		return "an interaction"
	}
	return ""
}
