// A process that ends or is thawed around a call. No manager runs, so nothing republishes a message that was not sent.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { capability } from '../../../src/index.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { World } from '../../support/world.js';

let world: World;
beforeAll(async () => {
  world = await World.open();
  await world.join('ann', [capability('greet').handle(() => 'hello')]);
});
afterAll(() => world.close());

it.each([
  ["client.submit('greet')"],
  ["client.submit('greet', {}, { route: 'least-connections' })"],
  ["client.run({ tasks: [{ capability: 'greet' }] }).then(({ tasks }) => tasks[0])"],
  ["client.submit('greet', {}, { requiresApproval: true }).then((task) => client.approve(task).then(() => task))"],
])('a task runs although its process exits right after %s', async (call) => {
  const program = `require('muster').connect({ settings: ${JSON.stringify(world.settings)} }).then(async (client) => {
    require('node:fs').writeSync(1, String(await ${call}));
    process.exit();
  })`;
  const { stdout: id } = await promisify(execFile)(process.execPath, ['-e', program], {
    cwd: join(__dirname, '../../..'),
  });
  expect(await world.client.result(id, { timeoutMs: 20_000 })).toBe('hello');
});

it.each([
  ['healthy', 'hello'],
  ['down', 'BROKER_UNAVAILABLE'],
])('if the broker is %s, a submission just after the connection was lost ends with %s', async (broker, end) => {
  const proxy = await TcpProxy.start(world.amqpUrl);
  const client = await world.connect('thawed', { AMQP_URL: proxy.url });
  const lost = new Promise((resolve) => client.instance.ports.bus.onState(resolve));
  proxy.refuse(broker === 'down');
  proxy.cut();
  expect(await lost).toBe('connecting');
  expect(
    await client.submit('greet').then(
      (task) => client.result(task),
      ({ code }) => code,
    ),
  ).toBe(end);
  await client.close();
  await proxy.stop();
});
