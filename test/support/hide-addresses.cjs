// A developer's own addresses would override those that tests give to their processes.
delete process.env.MUSTER_AMQP_URL;
delete process.env.MUSTER_REDIS_URL;
// In a pod, the tests' processes would refuse to run in memory.
delete process.env.KUBERNETES_SERVICE_HOST;
