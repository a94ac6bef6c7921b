// The agents. In production, each tester would be a machine of its own.
import { agent } from 'muster';
import { createHandlers, type Services } from './handlers.ts';

/** `name` begins the id of each agent. A newer process replaces an older one with the same ids. */
export function createFleet(name: string, services: Services) {
  const { scan, upgrade, test, pr } = createHandlers(services);
  return [
    agent(`${name}-upgrader`, [scan, upgrade, pr], { concurrency: 2 }),
    agent(`${name}-tester-large`, test, { concurrency: 4 }),
    agent(`${name}-tester-medium`, test, { concurrency: 2 }),
    agent(`${name}-tester-small`, test, { concurrency: 1 }),
  ];
}
