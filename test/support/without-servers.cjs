// Unit tests have no servers. Without this, one that needs PostgreSQL would pass whenever its run has a live test too.
delete process.env.MUSTER_TEST_POOL_URL;
delete process.env.MUSTER_TEST_POSTGRES_URL;
