// With a TenantStore, each tenant sees what it would see in a store of its own.
import { START, StateGraph } from '@langchain/langgraph';
import { type BaseStore, InMemoryStore } from '@langchain/langgraph-checkpoint';
import * as fc from 'fast-check';
import { graphCapability, TenantStore } from '../../../src/integrations/langgraph/index.js';
import { Stage, State } from './stage.js';

const TENANTS = [undefined, 'acme', 'acme2', 'Acme', 'acme.eu', 'acme:eu'];
const path = (...labels: string[]) => fc.array(fc.constantFrom(...labels), { minLength: 1, maxLength: 3 });

const call = fc.record({
  tenant: fc.constantFrom(...TENANTS),
  verb: fc.constantFrom('put', 'put', 'delete', 'get', 'search', 'list'),
  namespace: path('a', 'b'),
  prefix: fc.option(path('a', '*'), { nil: undefined }),
  suffix: fc.option(path('b', '*'), { nil: undefined }),
  maxDepth: fc.constantFrom(undefined, 1, 2),
});
type Call = typeof call extends fc.Arbitrary<infer T> ? T : never;

async function perform(store: BaseStore, { tenant, verb, namespace, ...query }: Call): Promise<unknown> {
  if (verb === 'put') return store.put(namespace, 'key', { tenant });
  if (verb === 'delete') return store.delete(namespace, 'key');
  if (verb === 'list') return store.listNamespaces(query as object);
  const items = verb === 'get' ? [await store.get(namespace, 'key')] : await store.search(namespace.slice(1));
  return items.map((item) => item && [item.namespace, item.value]);
}

it('behaves like one store per tenant', async () => {
  const property = fc.property(fc.array(call, { minLength: 20, maxLength: 40 }), async (calls) => {
    const shared = new InMemoryStore();
    const own = new Map(TENANTS.map((tenant) => [tenant, new InMemoryStore()]));
    for (const each of calls) {
      const store = new TenantStore(shared, each.tenant === undefined ? {} : { tenant: each.tenant });
      expect(await perform(store, each)).toEqual(await perform(own.get(each.tenant)!, each));
    }
  });
  await fc.assert(property, { numRuns: 50 });
});

it.each([true, false])('uses the tenant of the task that runs the graph (wrapped: %s)', async (isWrapped) => {
  const stage = await Stage.open();
  const shared = new InMemoryStore();
  const graph = new StateGraph(State)
    .addNode('remember', async ({ log: [word] }, { store }) => {
      await store!.put(['notes'], word!, {});
      return { log: (await store!.search([])).map(({ key }) => key) };
    })
    .addEdge(START, 'remember')
    .compile({ store: isWrapped ? new TenantStore(shared) : shared });
  await stage.start(graphCapability('note', graph));
  const note = async (tenant: string | undefined, word: string) =>
    stage.client.result(await stage.client.submit('note', { log: [word] }, { tenant }));
  try {
    await Promise.all([note('Ann.1', 'a'), note('bob', 'b')]);
    expect(await note('Ann.1', 'c')).toEqual({ log: ['c', 'a'] });
    // Python stores the same labels.
    expect(await shared.listNamespaces({ maxDepth: 1 })).toEqual([['tenant(~41nn~2e1)'], ['tenant(bob)']]);
    await shared.put(['notes'], 'earlier', {});
    expect(await note(undefined, 'd')).toEqual({ log: isWrapped ? ['d'] : ['d', 'earlier'] });
  } finally {
    await stage.close();
  }
});
