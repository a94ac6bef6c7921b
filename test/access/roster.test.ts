// A roster is rejected if its names would let one participant read another's messages.
import fc from 'fast-check';
import { dump } from 'js-yaml';
import { readYaml } from '../../src/base/json/yaml.js';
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

it('accepts a roster exactly when every agent and client name is unambiguous and survives YAML parsing', () => {
  const id = fc.constantFrom('a', 'a-b', 'a-b-c', 'b', 'ab', '007', 'no', 'null', '1e3');
  const agent = fc.record({ id, pool: fc.boolean(), capabilities: fc.array(id, { minLength: 1, maxLength: 2 }) });
  const user = fc.record({ name: id, role: fc.constant('publisher'), instances: fc.array(id, { maxLength: 2 }) });
  const hasTwice = (names: readonly string[]) => new Set(names).size < names.length;
  const roster = fc.record({ agents: fc.array(agent, { maxLength: 3 }), users: fc.array(user, { maxLength: 2 }) });
  fc.assert(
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
