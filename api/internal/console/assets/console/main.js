// Starts the console: the sign-in form without a session, and the views with one.

import { hideBanner } from "../shared/banner.js";
import { fill } from "../shared/dom.js";
import { startRouter, stopRouter } from "../shared/router.js";
import { empty, pageHeader } from "../shared/widgets.js";
import { accountsView } from "./accounts.js";
import { auditView } from "./audit.js";
import { bulkChangeView } from "./bulk-change.js";
import { needsAccount } from "./choose-account.js";
import { customerRoutes } from "./customers/customer.js";
import { customersView } from "./customers/customers.js";
import { deliveriesView } from "./deliveries.js";
import { deliveryView } from "./delivery.js";
import { destinationsView, destinationView } from "./destinations.js";
import { eventTypeRoutes } from "./event-types/event-types.js";
import { failuresView } from "./failures.js";
import { inboxRoutes } from "./inboxes/inbox.js";
import { jobListView } from "./job-list.js";
import { renderNavigation } from "./navigation.js";
import { overviewView } from "./overview.js";
import { queuesView } from "./queues.js";
import { showCopyBanner } from "./restore.js";
import { editScheduleView, newScheduleView } from "./schedules/form.js";
import { schedulesView } from "./schedules/list.js";
import { scheduleView } from "./schedules/schedule.js";
import { searchView } from "./search/results.js";
import { base, hasCustomers, onSessionEnd, openSession, selectAccount, session } from "./session.js";
import { editCredentialView, newCredentialView } from "./settings/credential-form.js";
import { credentialsView, credentialView } from "./settings/credentials.js";
import { settingsView } from "./settings/settings.js";
import { formatView } from "./settings/signature-format.js";
import { signInView } from "./signin.js";
import { sourceView } from "./sources.js";

const outlet = document.querySelector("main");

function needsCustomers(view) {
  return (visit) => hasCustomers() ? view(visit) : [
    pageHeader("The operator's account"),
    empty("This account has no applications, inboxes or event types", "It only sends the operator's events."),
  ];
}

function routes() {
  return {
    "/": overviewView,
    "/deliveries": deliveriesView,
    "/deliveries/change": needsAccount(bulkChangeView),
    "/deliveries/:id": needsAccount(deliveryView),
    "/failures": failuresView,
    "/jobs": needsAccount(jobListView),
    "/destinations": destinationsView,
    "/destinations/detail": needsAccount(destinationView),
    "/schedules": needsAccount(schedulesView),
    "/schedules/-/new": needsAccount(newScheduleView), // "new" can be an id
    "/schedules/:id": needsAccount(scheduleView),
    "/schedules/:id/edit": needsAccount(editScheduleView),
    "/queues": needsAccount(queuesView),
    "/settings": needsAccount(settingsView),
    "/settings/credentials": needsAccount(credentialsView),
    "/settings/credentials/-/new": needsAccount(newCredentialView),
    "/settings/credentials/:name": needsAccount(credentialView),
    "/settings/credentials/:name/edit": needsAccount(editCredentialView),
    "/settings/signature-format/edit": needsAccount(formatView),
    "/search": searchView,
    "/audit": auditView,
    ...Object.fromEntries(Object.entries({ "/apps": customersView, ...customerRoutes, ...inboxRoutes, ...eventTypeRoutes })
      .map(([route, view]) => [route, needsAccount(needsCustomers(view))])),
    ...(session.role === "operator" && { "/accounts": accountsView, "/sources/:name": sourceView }),
  };
}

const customerInURL = () => location.pathname.slice(base.length).match(/^\/(?:apps|inboxes)\/([^/]+)/)?.[1];
let shownCustomer;

// The old view normally stays until the next one is ready. After a change of account or customer
// it must go immediately, because its buttons would act on the new one.
function onNavigate() {
  const previous = session.account?.id;
  const selected = selectAccount(); // leaves the previous account before it waits
  const leavesCustomer = shownCustomer && shownCustomer !== customerInURL();
  shownCustomer = customerInURL();
  if (session.account?.id !== previous || leavesCustomer) fill(outlet);
  return selected.finally(renderNavigation);
}

async function showViews() {
  await openSession();
  showCopyBanner();
  await startRouter({ base, title: "Harepost", routes: routes(), outlet, onNavigate });
}

// The URL stays as it is, so that a shared link opens after the sign-in.
function showSignIn(message) {
  stopRouter();
  hideBanner();
  document.querySelector("dialog[open]")?.close();
  document.title = "Sign in · Harepost";
  renderNavigation();
  fill(outlet, signInView(message, showViews));
  outlet.removeAttribute("aria-busy");
  outlet.querySelector("input").focus();
}

onSessionEnd(() => showSignIn("Your session has ended. Sign in again to continue."));
showViews().catch((error) => showSignIn(error.status !== 401 && error.message));
