-- Before you copy this, read docs/tasks/outbox.md#the-table
DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('vouch_outbox'));
  IF to_regclass('vouch_outbox') IS NULL THEN
    DROP TABLE IF EXISTS vouch_outbox_owner;
    CREATE TABLE vouch_outbox (
      position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
      topic text NOT NULL,
      payload bytea NOT NULL,
      id text NOT NULL DEFAULT gen_random_uuid()::text,
      has_own_id boolean NOT NULL DEFAULT false,
      key bytea,
      run_at timestamptz,
      headers json,
      created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      error text
    ) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
    CREATE INDEX ON vouch_outbox (position) WHERE error IS NULL;
    CREATE INDEX ON vouch_outbox USING hash (key) WHERE error IS NOT NULL;
    CREATE INDEX ON vouch_outbox (topic, position) WHERE error IS NULL;

    CREATE TABLE vouch_outbox_owner (
      singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
      cell_uuid text NOT NULL,
      group_id text NOT NULL
    );
    GRANT SELECT, INSERT ON vouch_outbox_owner TO PUBLIC;
    CREATE POLICY anyone_reads ON vouch_outbox_owner FOR SELECT USING (true);
    CREATE POLICY anyone_claims ON vouch_outbox_owner FOR INSERT WITH CHECK (true);
  END IF;
END $$;
