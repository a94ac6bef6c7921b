import { capability } from 'muster';
import { freePorts } from '../../../../src/interfaces/local/ports.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { step, type World, world } from '../../../support/world.js';

const SECRET = 'whole-secret-of-this-process';
const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_CALLBACK_SECRET: SECRET, MUSTER_DRAIN_MS: 0 } as const;
const ONCE = { retry: { max_attempts: 1 } };

let fleet: World;
beforeAll(async () => {
  fleet = await world({ settings });
  await fleet.manager();
});
afterAll(() => fleet.close());

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

it('prints the log, and its end in the explanation of a failure', async () => {
  const failing = capability('failing').handle((_, { log }) => {
    for (let i = 1; i <= 20; i++) log.info(`row ${i}`);
    log.error('bad \u001b[31mrow\nsecond line', { id: 'a b' });
    throw new Error('failed');
  });
  await fleet.join('failing', [failing]);
  const { id } = await fleet.client.submit('failing', {}, ONCE);
  const environment = environmentOf(fleet);
  const followed = await muster(['task', 'logs', id, '--follow', '--level', 'error'], environment);
  expect(followed.out).toMatch(/^[\d:.]{12} error bad row\n {4}second line id="a b"\n$/);
  expect((await muster(['task', 'logs', id, '--json'], environment)).out.trim().split('\n')).toHaveLength(21);
  expect((await muster(['task', 'logs', id, '--level', 'loud'], environment)).code).toBe(2);

  const letters = await eventually<{ id: string; task?: string }[]>(
    async () => (await json(['dlq', 'list'], environment)).document,
    (found) => found.some(isOf(id)),
  );
  for (const words of [
    ['task', 'why', id],
    ['dlq', 'show', letters.find(isOf(id))!.id],
  ]) {
    const { out } = await muster(words, environment);
    expect(out).toMatch(/Last log lines.*\n.* row 12\n/);
    expect(out).toContain(followed.out);
  }
});

it('follows the log of a task across a killed agent, without RabbitMQ', async () => {
  const options = { can: ['doomed'] };
  const ann = await fleet.spawnAgent('doomed-ann', options);
  const { id } = await fleet.client.submit('doomed', step({ logs: 'working', untilStopped: true }));
  const environment = { ...environmentOf(fleet), AMQP_URL: `amqp://127.0.0.1:${(await freePorts([undefined]))[0]}` };
  const following = muster(['task', 'logs', id, '--follow'], environment);
  await eventually(
    () => all(fleet.client.logs(id)),
    ({ length }) => length > 0,
  );
  await ann.kill();
  await fleet.join('doomed-bob', [capability('doomed').handle((_, { log }) => log.info('working'))]);
  const { code, out } = await following;
  expect([code, out.match(/working/g)]).toEqual([0, ['working', 'working']]);
  expect((await all(fleet.client.logs(id))).map(({ agent }) => agent)).toEqual(['doomed-ann', 'doomed-bob']);
}, 90_000);

const isOf = (id: string) => (letter: { task?: string }) => letter.task === id;
