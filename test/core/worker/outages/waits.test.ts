// A task that waits for a server shows the last error in `muster task why` and `muster status`, for as long as it waits.
import { storeReader } from '../../../../src/app/stores.js';
import { BrokerUnavailable, PostgresUnavailable } from '../../../../src/base/errors/errors.js';
import { storeError } from '../../../../src/base/redis/store-errors.js';
import { agent, workflow } from '../../../../src/index.js';
import { readProblems } from '../../../../src/modules/views/overview/problems.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

const ERRORS: Record<string, (why: string) => Error> = {
  PostgreSQL: (why) => PostgresUnavailable('db', why),
  RabbitMQ: (why) => BrokerUnavailable('broker', why),
  'outdated Redis rules': (why) => storeError(new Error(`NOPERM ${why}`)),
  'an error that the program wraps': (why) => new Error('no order', { cause: PostgresUnavailable('db', why) }),
};

it.each(Object.entries(ERRORS))('shows a wait because of %s until it ends', async (_, errorOf) => {
  const fleet = new VirtualFleet();
  const client = await fleet.connect();
  let cause: string | undefined = 'first cause';
  const order = workflow('order', async (_, flow) => {
    await flow.step('reserve', () => cause && Promise.reject(errorOf(cause)));
    await flow.step('ship', () => fleet.sleep(10_000));
  });
  const shop = await fleet.until(agent('shop', order).start(client));
  const task = await fleet.until(client.submit('order', {}));
  const stores = storeReader(client.instance);
  const shown = async () => ({
    why: (await explain(stores, task.id)).sentence,
    problems: (await readProblems(stores, stores.config)).map((problem) => problem.cause),
  });

  await fleet.pass(6000);
  expect(await shown()).toEqual({ why: expect.stringMatching(/step 'reserve' has waited.*first cause/), problems: [] });
  cause = 'second cause';
  await fleet.pass(12_000);
  expect(await shown()).toEqual({ why: expect.stringContaining(cause), problems: [expect.stringContaining(cause)] });
  cause = undefined;
  await fleet.pass(6000);
  expect(await shown()).toEqual({ why: expect.stringMatching(/^Running: attempt 1/), problems: [] });
  await fleet.until(shop.stop().then(() => client.close()));
});
