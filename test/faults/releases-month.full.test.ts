// A month of deployments on real servers. The mailer's releases are Python replicas of one agent, and Redis is lost once.
// As an administrator: the test empties a Redis of its own.
import { startServices } from '../../src/interfaces/local/services.js';
import { Month } from '../core/policies/releases/month.js';
import { killPythons, spawnPython } from '../python/support.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { aFolder } from '../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { caseCount, seedOr } from '../support/seeds.js';
import { world } from '../support/world.js';

const mailer = (release: string, isBad: boolean): string => `
from muster import Agent, Breaker

agent = Agent("mailer", release="${release}")

@agent.capability(breaker=Breaker(volume=4, open_for=600))
async def mail():
    ${isBad ? 'raise ConnectionError("The server is unavailable.")' : `return "${release}"`}

agent.run()
`;

describeWithPostgres('a month of deployments in two languages', () => {
  it('runs each task on the release that the rules name', async () => {
    const services = await startServices({ directory: aFolder(), rabbitmq: false });
    const w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    const { client } = w;
    await w.manager();
    const { api } = await serving(client);
    const month = new Month({
      client,
      join: (id, offers, options) => w.join(id, offers, options),
      until: (what) => (what instanceof Promise ? what : eventually(what, Boolean)),
      async startMailer(release, isBad) {
        const python = await spawnPython(['-c', mailer(release, isBad)], { api: api.url });
        await python.printed('is running');
        return python;
      },
      async loseRedis() {
        const { agents } = client.instance.ports;
        const before = (await agents.all()).length;
        await w.redis.flushall();
        await eventually(
          () => agents.all(),
          ({ length }) => length === before,
        );
      },
    });
    try {
      await month.run(seedOr(1), caseCount(30));
    } finally {
      await killPythons();
      await api.stop();
      await w.close();
      await services.stop();
    }
  }, 900_000);
});
