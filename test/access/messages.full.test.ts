// Events and broadcasts with the logins of a deployment, on a real broker.
import { keptBroadcastsQueue } from '../../src/base/bus/names.js';
import { type Client, capability } from '../../src/index.js';
import { strangerAt } from '../support/amqp.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { TcpProxy } from '../support/tcp-proxy.js';

jest.setTimeout(120_000);

let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open();
  client = await w.connect('manager');
});
afterAll(() => w.close());

it('refuses the events of Muster from a publisher without Redis, and accepts its own topics', async () => {
  await w.logins.apply({ users: [{ name: 'hooks', role: 'publisher', redis: false }] });
  const connection = await strangerAt(w.logins.as('hooks').AMQP_URL!);
  async function publish(topic: string): Promise<void> {
    const channel = (await connection.createConfirmChannel()).on('error', () => undefined);
    channel.publish(`${w.admin.prefix}.event`, `event.${topic}`, Buffer.from('{}'));
    await channel.waitForConfirms();
  }
  const ends = await Promise.allSettled(['agent.joined', 'task.reviewed', 'order.paid'].map(publish));
  await connection.close();
  expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
});

it("keeps an agent's broadcasts and events through an outage, and reports the loss of its queue", async () => {
  await w.logins.apply({ agents: [{ id: 'ann', capabilities: ['note'] }] });
  const login = w.logins.as('agent.ann');
  const proxy = await TcpProxy.start(login.AMQP_URL!);
  const [ran, heard]: [unknown[], unknown[]] = [[], []];
  const note = capability('note').handle((n) => void ran.push(n));
  await client.subscribe('limit.paused', ({ limit }) => void heard.push(limit), { durable: 'audit' });
  const ann = await w.admin.join('ann', note, {}, { ...login, AMQP_URL: proxy.url });
  const { bus } = ann.instance.ports;
  async function duringOutage(act: () => Promise<unknown>): Promise<void> {
    proxy.refuse(true);
    proxy.cut();
    await eventually(
      () => bus.state,
      (state) => state === 'connecting',
    );
    await act();
    proxy.refuse(false);
  }

  await duringOutage(async () => {
    await client.broadcast('note', 1);
    ann.instance.emitter.emit('limit.paused', { limit: 'api', ms: 1 });
  });
  await eventually(
    () => ran.length + heard.length,
    (count) => count === 2,
  );
  // The agent's probe precedes this broadcast in the publisher's channel.
  await ann.client.broadcast('note', 2);
  expect([heard, w.admin.seen('message.dropped')]).toEqual([['api'], []]);

  await duringOutage(() => client.instance.ports.bus.removeQueue(keptBroadcastsQueue(w.admin.prefix, ann.instance.id)));
  await w.admin.until('message.dropped', { kind: 'broadcast', reason: 'disconnected', agent: 'ann' });
  await ann.stop();
  await proxy.stop();
});
