// Threads that programs name: with `perTenant` each tenant has its own.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import { InMemoryCache } from '@langchain/langgraph-checkpoint';
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { contextOf, graphCapability, MusterSaver } from '../../../src/integrations/langgraph/index.js';

const State = Annotation.Root({ said: Annotation<string[]>({ reducer: (a, b) => a.concat(b), default: () => [] }) });
const builder = new StateGraph(State).addNode('listen', () => ({})).addEdge(START, 'listen');
const say = async (checkpointer: MusterSaver, thread_id: string, word: string) =>
  (await builder.compile({ checkpointer }).invoke({ said: [word] }, { configurable: { thread_id } })).said;

let reads = 0;
const cached = () =>
  new StateGraph(State)
    .addNode('read', (_, runtime) => ({ said: [`${contextOf(runtime)!.tenant} ${++reads}`] }), { cachePolicy: {} })
    .addEdge(START, 'read')
    .compile({ cache: new InMemoryCache() });

let client: Client;
let stop: () => Promise<unknown>;
const chat = async (tenant: string | undefined, thread: string, word: string) =>
  client.result(await client.submit('chat', { thread, word }, tenant === undefined ? {} : { tenant }));

beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_PREFIX: 'tenants', MUSTER_LOG_LEVEL: 'silent' } });
  const offers = [
    capability('chat').handle((input, context) => {
      const { thread, word } = input as { thread: string; word: string };
      return say(new MusterSaver(context.client, { perTenant: true }), thread, word);
    }),
    capability('outer').handle((options) => say(new MusterSaver(client, options as object), 'outer', 'hello')),
    graphCapability('graph', builder.compile()),
    graphCapability('cached', cached()),
    graphCapability('nested', new StateGraph(State).addNode('inner', cached()).addEdge(START, 'inner').compile()),
  ];
  const worker = await agent('worker', offers).start(client);
  stop = () => worker.stop();
});
afterAll(async () => {
  await stop();
  await client.close();
});

it('keeps threads of the same name apart', async () => {
  expect(await chat(undefined, 'same', 'none')).toEqual(['none']);
  expect(await chat('acme', 'same', 'a1')).toEqual(['a1']);
  expect(await chat('bits', 'same', 'b1')).toEqual(['b1']);
  expect(await chat('acme', 'same', 'a2')).toEqual(['a1', 'a2']);
  const ofBits = new MusterSaver(client, { tenant: 'bits' });
  expect(await say(ofBits, 'same', 'b2')).toEqual(['b1', 'b2']);
  const listed = new Set<unknown>();
  for await (const { checkpoint } of ofBits.list({}))
    for (const word of (checkpoint.channel_values.said ?? []) as string[]) listed.add(word);
  expect(listed).toEqual(new Set(['b1', 'b2']));
  await ofBits.deleteThread('same');
  expect(await chat('bits', 'same', 'b3')).toEqual(['b3']);
  expect(await chat(undefined, 'same', 'more')).toEqual(['none', 'more']);
});

it.each([
  [{}, 'acme', 'dead'],
  [{ perTenant: true }, 'acme', 'dead'],
  [{ tenant: 'acme' }, 'acme', 'completed'],
  [{ perTenant: false }, 'acme', 'completed'],
  [{}, undefined, 'completed'],
])('with an outer client and %j, a task of the tenant %s is %s', async (options, tenant, status) => {
  const { status: found, error } = await client.outcome(await client.submit('outer', options, { tenant }));
  expect([found, error?.code]).toEqual([status, status === 'dead' ? 'NOT_SUPPORTED' : undefined]);
});

it("does not open the thread of another tenant's task by its id", async () => {
  const task = await client.submit('graph', { said: ['secret'] }, { tenant: 'acme' });
  await client.result(task);
  expect(await chat('bits', task.id, 'b')).toEqual(['b']);
});

it.each(['cached', 'nested'])("a node's cache serves only the tenant that has filled it: %s", async (name) => {
  reads = 0;
  const results = [];
  for (const tenant of ['acme', 'bits', 'acme'])
    results.push(await client.result(await client.submit(name, { said: [] }, { tenant })));
  expect(results).toEqual(['acme 1', 'bits 2', 'acme 1'].map((word) => ({ said: [word] })));
});
