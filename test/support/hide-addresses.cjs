// A developer's own addresses would override those that tests give to their processes.
delete process.env.MUSTER_AMQP_URL;
delete process.env.MUSTER_REDIS_URL;
