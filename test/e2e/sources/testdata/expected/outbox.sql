CREATE TABLE IF NOT EXISTS "harepost_outbox" (
  id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  key         uuid NOT NULL DEFAULT gen_random_uuid(),
  app         text,           -- the id or uid of a message's application; NULL for a send
  request     json NOT NULL,  -- the body of the API's request
  traceparent text,           -- the trace of the transaction, if it has one
  created_at  timestamptz NOT NULL DEFAULT clock_timestamp(),
  error       text            -- why Harepost has refused the row; set it to NULL to try again
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE INDEX IF NOT EXISTS "harepost_outbox_waiting" ON "harepost_outbox" (id) WHERE error IS NULL OR error = '';
CREATE INDEX IF NOT EXISTS "harepost_outbox_refused" ON "harepost_outbox" (id) WHERE error IS NOT NULL;
GRANT SELECT, DELETE, UPDATE (error) ON "harepost_outbox" TO "relay";
