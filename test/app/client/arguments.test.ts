// No method of a client ignores a transaction, or any other option, silently.
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { createClient } from '../../../src/interfaces/client/index.js';

type Call = (...args: unknown[]) => unknown;

const statements: string[] = [];
const transaction = { query: async (text: string) => void statements.push(text) };
const failureOf = async (call: Call, args: unknown[]): Promise<string> =>
  (async () => call(...args))().then(() => 'none', String);

function methodsOf(owner: object, prefix = ''): [string, Call][] {
  const names = new Set([...Object.keys(owner), ...Object.getOwnPropertyNames(Object.getPrototypeOf(owner))]);
  return [...names].flatMap((name): [string, Call][] => {
    if (name in {} || ['instance', 'callerContext', 'direct'].includes(name)) return [];
    const member = Reflect.get(owner, name);
    if (typeof member === 'function') return [[prefix + name, member.bind(owner)]];
    return typeof member === 'object' && prefix === '' ? methodsOf(member, `${name}.`) : [];
  });
}

let client: Client;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterAll(() => client.close());

it('every method of the SDK joins or refuses a transaction, in any position', async () => {
  const joined: string[] = [];
  for (const [name, call] of methodsOf(client))
    for (let position = 0; position < 5; position++) {
      const failure = await failureOf(call, [...Array(position).fill('a'), { transaction }]);
      if (statements.splice(0).length > 0) joined.push(name);
      else expect([name, failure]).toEqual([name, expect.stringContaining('cannot join a transaction')]);
    }
  expect(joined.sort()).toEqual(['publish', 'submit', 'workflows.post', 'workflows.send']);
});

it('every method of the light client refuses a transaction before it sends anything', async () => {
  const fetch = jest.fn();
  const before: Record<string, unknown[]> = {
    approvals: [],
    run: [{ tasks: [] }],
    submit: ['a', 1],
    publish: ['a', 1],
    setPriority: ['a', 'P0'],
    complete: ['a', 1],
    'workflows.send': ['a', 'a', 1],
    'workflows.post': ['a', 'a', 1],
  };
  for (const [name, call] of methodsOf(createClient({ url: 'http://127.0.0.1', fetch, retryForMs: 0 }))) {
    const failure = await failureOf(call, [...(before[name] ?? ['a']), { transaction }]);
    expect([name, failure]).toEqual([name, expect.stringContaining('transaction')]);
  }
  expect(fetch).not.toHaveBeenCalled();
});

it('data may have a field named transaction', async () => {
  const input = { transaction: { id: 7, query: 'shoes' } };
  expect(await client.task(await client.submit('book', input))).toMatchObject({ parameters: input });
});

it('every method refuses options behind its parameters', async () => {
  for (const [name, call] of methodsOf(client).filter(([name]) => name !== 'close'))
    expect(await failureOf(call, [...Array(4).fill(undefined), { hooks: {} }])).toMatch(
      new RegExp(`${name} .*takes no options`),
    );
});

it('an agent that starts on a client refuses hooks', async () => {
  const { start } = agent(
    'shop',
    capability('book').handle(() => 1),
  );
  const starting = (start as (...args: unknown[]) => ReturnType<typeof start>)(client, { hooks: {} });
  await expect(starting).rejects.toThrow(/pass to connect\(\).*remove hooks/);
});
