// Backlogs whose readers are gone become dead letters, on real servers and with the logins of a deployment.
import { abandonedSubscriptions } from '../../../../src/core/messaging/subscriptions/abandoned.js';
import { SubscriptionQueue } from '../../../../src/core/messaging/subscriptions/subscription-queue.js';
import type { Client } from '../../../../src/index.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';

let w: DeployedWorld;
let operator: Client;
beforeAll(async () => {
  w = await DeployedWorld.open();
  operator = await w.connect('operator');
});
afterAll(() => w.close());

const publishFive = (topic: string) => Promise.all([1, 2, 3, 4, 5].map((n) => w.admin.client.publish(topic, n)));
const untilDeleted = (queue: string) =>
  eventually(
    () => w.admin.client.instance.ports.bus.inspect(queue),
    (state) => state === undefined,
  );

it('keeps the backlog of a removed trigger, and deletes its queue', async () => {
  await operator.triggers.set({ name: 'a', when: { topic: 'old' }, task: { capability: 'work' }, most_per_minute: 1 });
  const { queue } = (await operator.instance.ports.triggers.find('a'))!;
  await publishFive('old');
  await operator.triggers.remove('a');
  await untilDeleted(`${w.admin.prefix}.sub.trigger.a.${queue}`);
  const started = await operator.tasks({ capability: 'work' });
  await eventually(
    () => operator.deadLetters.list({ capability: 'muster-trigger' }),
    ({ items }) => items.length + started.length === 5,
  );
});

it('keeps the backlog of an abandoned subscription, and deletes its queue', async () => {
  const { instance } = await w.connect('manager');
  const own = new SubscriptionQueue(instance, 'ann.on_paid');
  await instance.ports.bus.declare(own.topology(['paid']), 'once');
  await instance.ports.subscriptions.change(own.name, { bound: ['paid'], claimedAt: Date.now() - 7 * 86_400_000 });
  await publishFive('paid');
  instance.isLeader = true;
  const service = abandonedSubscriptions(instance);
  await service.start();
  await untilDeleted(own.queue);
  await service.stop();
  await eventually(
    () => operator.deadLetters.list({}),
    ({ items }) => items.filter(({ subscription }) => subscription === own.name).length === 5,
  );
});
