// While one partition is down, the responses of the others are not lost.
import { PartitionRouter } from '../../../../src/modules/storage/partitions/router.js';

interface Store {
  readonly name: string;
  isAway: boolean;
}
const stores: Store[] = ['a', 'b', 'c'].map((name) => ({ name, isAway: false }));
const ask = async ({ name, isAway }: Store): Promise<string> => {
  if (isAway) throw new Error(`${name} is away`);
  return name;
};

it('continues with the reachable partitions, and reports the others once', async () => {
  const reported: string[] = [];
  const routes = new PartitionRouter(stores, (error) => reported.push((error as Error).message));
  const take = () => routes.upTo(3, async (store) => [await ask(store)]);
  expect([await routes.available(ask), [...(await take())].sort()]).toEqual([
    ['a', 'b', 'c'],
    ['a', 'b', 'c'],
  ]);
  stores[1]!.isAway = true;
  for (let i = 0; i < 3; i++) {
    expect(await routes.available(ask)).toEqual(['a', 'c']);
    expect([...(await take())].sort()).toEqual(['a', 'c']);
  }
  expect(reported).toEqual(['b is away']);
  stores[1]!.isAway = false;
  await routes.available(ask);
  for (const store of stores) store.isAway = true;
  await expect(routes.available(ask)).rejects.toThrow('a is away');
  await expect(take()).rejects.toThrow('is away');
  expect(reported).toHaveLength(4);
});

it('routes each item of a list to its partition, and returns results in order', async () => {
  const run = '1mad33jyj000r77wnsxn';
  const ids = [`${run}-_2`, 'mine', `${run}-_1.a`, `${run}-_2.b`, `${run}-_9`];
  const routes = new PartitionRouter(['a', 'b', 'c']);
  const answers = await routes.split(
    ids,
    (id) => id,
    async (store, some) => some.map((id) => `${store} ${id}`),
  );
  expect(answers).toEqual([`c ${ids[0]}`, `a ${ids[1]}`, `b ${ids[2]}`, `c ${ids[3]}`, `a ${ids[4]}`]);
  expect(await routes.split([], String, async () => [])).toEqual([]);
});
