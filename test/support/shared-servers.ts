// The addresses of the servers that global-setup.cjs starts for a test run.

/** Throws if the server was not started, because a client without an address would try the default port. */
export function sharedAddress(variable: string): string {
  const address = process.env[variable];
  if (address) return address;
  throw new Error(`${variable} is not set: unit tests have no servers. Next: name this file *.live.test.ts.`);
}

export const sharedAmqpUrl = (): string => sharedAddress('MUSTER_TEST_AMQP_URL');
export const sharedRedisUrl = (): string => sharedAddress('MUSTER_TEST_REDIS_URL');
export const sharedManagementUrl = (): string => sharedAddress('MUSTER_TEST_MANAGEMENT_URL');
