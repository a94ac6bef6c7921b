// The world for new integration tests. As in a deployment, a manager runs, and each process has its own restricted login
// on all servers. close() fails if Redis has denied a command.
import type { RunningAgent } from '../../src/app/agent/agent.js';
import type { AgentOptions } from '../../src/core/worker/agent-options.js';
import type { Offer } from '../../src/core/worker/capability.js';
import { type Client, connect } from '../../src/index.js';
import type { Grants } from '../../src/modules/tenancy/server-users/roster.js';
import { Logins, USERS } from './logins.js';
import { World, type WorldOptions } from './world.js';

export class DeployedWorld {
  /** Observes and disturbs the installation, with an administrator's login. */
  readonly admin: World;
  readonly logins: Logins;
  readonly #clients: Client[] = [];

  private constructor(admin: World) {
    this.admin = admin;
    this.logins = new Logins(admin.settings);
  }

  static async open(options: Omit<WorldOptions, 'amqpUrl'> = {}): Promise<DeployedWorld> {
    const made = new DeployedWorld(await World.open(options));
    await made.logins.apply({ users: USERS });
    await made.admin.manager(made.logins.as('manager'));
    return made;
  }

  async connect(login = 'publisher'): Promise<Client> {
    const client = await connect({ settings: this.logins.as(login), signals: false });
    this.#clients.push(client);
    return client;
  }

  /** Adds an agent to the roster, and starts it. */
  async join(
    id: string,
    offers: readonly Offer[],
    { subscriptions, schedules, ...options }: AgentOptions & Grants = {},
  ): Promise<RunningAgent> {
    await this.logins.apply({
      agents: [{ id, capabilities: offers.map(({ name }) => name), subscriptions, schedules }],
    });
    return this.admin.join(id, offers, options, this.logins.as(`agent.${id}`));
  }

  /** `expected` matches the denials that the test has provoked. */
  async close(expected?: RegExp): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await this.admin.close();
    await this.logins.assertNoDenials(expected);
  }
}
