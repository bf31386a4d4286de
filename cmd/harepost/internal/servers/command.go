package servers

// Cmd implements "harepost servers".
type Cmd struct {
}
