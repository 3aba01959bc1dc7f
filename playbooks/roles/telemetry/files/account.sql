SET statement_timeout = '60s';
DO $$ BEGIN
    IF NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'govcloud-metrics') THEN
        CREATE ROLE "govcloud-metrics" LOGIN CONNECTION LIMIT 10 IN ROLE pg_monitor;
        RAISE NOTICE 'account created';
    END IF;
END $$
