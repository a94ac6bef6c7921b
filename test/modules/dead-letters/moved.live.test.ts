// RabbitMQ's way to retry, with the logins of a deployment.
import { capability, NonRetryableError } from 'muster';
import { deadLetterQueue, taskQueue } from '../../../src/base/bus/topology.js';
import { copyOf } from '../../../src/core/queue/deliver/copy.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';

let world: DeployedWorld;
beforeAll(async () => {
  world = await DeployedWorld.open();
});
afterAll(() => world.close());

it('a dead letter that is moved to the queue of its task is replayed', async () => {
  const pay = capability('pay').handle((_, { attempt }) => {
    if (attempt === 1) throw new NonRetryableError('The bank is down');
  });
  await world.join('ann', [pay]);
  const operator = await world.connect('operator');
  const { id } = await operator.submit('pay');
  const { ports, config } = world.admin.client.instance;
  const letter = await eventually(() => ports.bus.get(deadLetterQueue(config.MUSTER_PREFIX, 'pay')), Boolean);
  await ports.bus.publish(copyOf(letter!, '', taskQueue(config.MUSTER_PREFIX, 'pay', 2)));
  letter!.ack();
  await eventually(
    () => operator.task(id),
    (task) => task?.status === 'completed',
  );
});
