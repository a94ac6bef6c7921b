// A roster is rejected if its names would let one participant read another's messages.
import * as fc from 'fast-check';
import { dump } from 'js-yaml';
import { EVENT_NAMES } from '../../src/app/catalog.js';
import { keptBroadcastsQueue } from '../../src/base/bus/names.js';
import { ladderEntrance } from '../../src/base/bus/topology.js';
import { readYaml } from '../../src/base/json/yaml.js';
import { brokerUsers } from '../../src/modules/tenancy/server-users/broker-users.js';
import { fitPatterns, renderWarnings } from '../../src/modules/tenancy/server-users/pattern-limit.js';
import { postgresUsers } from '../../src/modules/tenancy/server-users/postgres-users.js';
import { connectionNames, readRoster } from '../../src/modules/tenancy/server-users/roster.js';

const agents = [
  { id: 'ann', capabilities: ['work'] },
  { id: 'web', pool: true, capabilities: ['page'] },
];

it.each([
  ['an agent of a pool could be called', 'web-x', /an agent of the pool 'web' .* mailbox of 'web-x'/],
  ['an agent is called', 'ann', /the agent 'ann' .* mailbox of 'ann'/],
])('rejects a client instance with a name that %s', (_case, instance, said) => {
  const users = [{ name: 'shop', role: 'publisher', instances: ['shop', instance] }];
  expect(() => readRoster({ agents, users })).toThrow(said);
});

it('rejects an agent named like the instance of an unnamed client', () => {
  expect(() => readRoster({ agents: [{ id: 'client', capabilities: ['work'] }] })).toThrow(/mailbox of 'client'/);
});

it('accepts names that are only similar', () => {
  const users = [{ name: 'shop', role: 'publisher', instances: ['web', 'webshop', 'ann-x'] }];
  expect(readRoster({ agents, users }).users).toEqual(users);
});

it('accepts a roster exactly when every agent and client name is unambiguous and survives YAML parsing', async () => {
  const id = fc.constantFrom('a', 'a-b', 'a-b-c', 'b', 'ab', '007', 'no', 'null', '1e3');
  const agent = fc.record({ id, pool: fc.boolean(), capabilities: fc.array(id, { minLength: 1, maxLength: 2 }) });
  const user = fc.record({ name: id, role: fc.constant('publisher'), instances: fc.array(id, { maxLength: 2 }) });
  const hasTwice = (names: readonly string[]) => new Set(names).size < names.length;
  const roster = fc.record({ agents: fc.array(agent, { maxLength: 3 }), users: fc.array(user, { maxLength: 2 }) });
  await fc.assert(
    fc.property(roster, (given) => {
      const { agents: some, users } = given;
      const ids = some.map((one) => one.id);
      const instances = users.flatMap((one) => one.instances);
      const isPassedFor = some.some((one) =>
        one.pool ? [...ids, ...instances].some((name) => name.startsWith(`${one.id}-`)) : instances.includes(one.id),
      );
      const read = () => readRoster((readYaml(dump(given)) as { value: unknown }).value);
      if (isPassedFor || hasTwice(ids) || hasTwice(users.map(({ name }) => name)))
        expect(read).toThrow(expect.objectContaining({ code: 'INVALID_INPUT' }));
      else expect(read()).toMatchObject(given);
    }),
    { numRuns: 100 },
  );
});

it('gives a publisher a role in PostgreSQL only if it asks for one', () => {
  const users = [
    { name: 'shop', role: 'publisher', postgres: true },
    { name: 'feeder', role: 'publisher' },
  ];
  expect(postgresUsers('m', readRoster({ users }))).toEqual([{ name: 'm.shop', group: 'agents' }]);
});

it('refuses a manager without Redis', () => {
  expect(() => readRoster({ users: [{ name: 'boss', role: 'manager', redis: false }] })).toThrow(/only for publishers/);
});

it.each([
  ['shop', ['front', 'shop']],
  ['ann', ['front']],
  ['web-x', ['front']],
  ['api', ['front']],
  ['desk', ['front']],
])('lets the user %s connect under its own name only if no other login has it', (name, names) => {
  const users = [
    { name, role: 'publisher', instances: ['front'] },
    { name: 'other', role: 'publisher', instances: ['desk'] },
  ];
  const roster = readRoster({ agents, users });
  expect(connectionNames(roster.users[0]!, roster)).toEqual(names);
});

it.each([
  [{ agents: [{ ...agents[0], kind: 'bus', subscriptions: ['billing'] }] }, /remove them from 'ann'/],
  [{ users: [{ name: 'hooks', role: 'publisher', redis: false, schedules: ['nightly'] }] }, /remove them from 'hooks'/],
  [{ agents: [{ ...agents[0], subscriptions: ['.*'] }] }, /subscriptions/],
  [{ agents: [{ ...agents[0], schedules: ['a*b'] }] }, /may end with \*/],
])('rejects the grants in %j', (roster, problem) => {
  expect(() => readRoster(roster)).toThrow(problem);
});

it('gives reply queues only to publishers', () => {
  expect(() => readRoster({ users: [{ name: 'ops', role: 'operator', replies: true }] })).toThrow(
    /only for publishers/,
  );
});

describe('a prefix', () => {
  const prefixes = { capabilities: ['bill-*'], submits: ['pay*', 'ship'], subscriptions: ['web-*'] };
  const user = brokerUsers('m', readRoster({ agents: [{ id: 'ann', ...prefixes }] }))[0]!;
  const mayWrite = (exchange: string, key: string): boolean =>
    new RegExp(user.topics.find((right) => right.exchange === exchange)!.write).test(key);

  it.each(['*', 'a*b', 'a**', 'a.*', '.*', 'a|b*', 'A*', '-*', 'a*\n'])('cannot be %j', (entry) => {
    for (const field of Object.keys(prefixes))
      expect(() => readRoster({ agents: [{ ...agents[0], [field]: [entry] }] })).toThrow(
        /is not a name.*'billing-\*'/s,
      );
  });

  it.each([
    ['m.task.bill-refund.p0', true],
    ['m.task.bill-.p3', true],
    ['m.task.bill.p0', false],
    ['m.task.rebill-x.p0', false],
    ['m.task.bill-x.y.p0', false],
    ['m.dlq.bill-x', false],
    ['m.sub.web-orders', true],
    ['m.sub.web', false],
    ['m.sub.web-1.private', false],
    ['m.sub.web-1/other', false],
    [keptBroadcastsQueue('m', 'web-1-k3j9x2'), false],
  ])('decides whether %s may be read: %s', (queue, isGranted) => {
    expect(new RegExp(user.read).test(queue)).toBe(isGranted);
  });

  it.each([
    ['task.pay.p1', true],
    ['task.payroll.p1', true],
    ['task.pa.p1', false],
    ['task.pay.x.p1', false],
    ['task.shipping.p1', false],
  ])('decides whether %s may be submitted: %s', (key, isGranted) => {
    expect(mayWrite('m.task', key)).toBe(isGranted);
  });

  it.each([
    ['task.bill-x.p1', true],
    ['task.bill-x.task.other.p1', false],
    ['sub:web-orders', true],
    ['sub:web-1:private', false],
    ['sub:web-x.task.other.p1', false],
  ])('decides whether %s may be retried: %s', (key, isGranted) => {
    const { exchange, routingKey } = ladderEntrance('m', 1000, key);
    expect(mayWrite(exchange, routingKey)).toBe(isGranted);
  });
});

describe('a publisher without Redis', () => {
  const [user] = brokerUsers('m', readRoster({ users: [{ name: 'hooks', role: 'publisher', redis: false }] }));
  const { write } = user!.topics.find(({ exchange }) => exchange === 'm.event')!;
  const allowed = (topics: string[]) => topics.filter((topic) => new RegExp(write).test(`event.${topic}`));

  it("cannot publish any of Muster's events", () => {
    expect(allowed([...EVENT_NAMES])).toEqual([]);
  });

  it('can publish its own topics, also beside those', () => {
    const topics = [
      'order.paid',
      'task.assigned_to_me',
      'task.completed.v2',
      'shop.task.completed',
      'agent.hired',
      'run',
    ];
    expect(allowed(topics)).toEqual(topics);
  });

  it('is named in a warning about rendered files, unless its permission is short', () => {
    expect(renderWarnings([user!])).toEqual([expect.stringContaining(`permissions of ${user!.name}.`)]);
    expect(renderWarnings(fitPatterns([user!], 1024))).toEqual([]);
  });

  it.each([1024, 4096])('gets a permission that a RabbitMQ with a limit of %i bytes accepts', (limit) => {
    const fitted = fitPatterns([user!], limit)[0]!.topics.find(({ exchange }) => exchange === 'm.event')!.write;
    expect(fitted.length).toBeLessThanOrEqual(limit);
    expect(['event.task.completed', 'event.agent.hired'].map((key) => RegExp(fitted).test(key))).toEqual([false, true]);
  });
});
