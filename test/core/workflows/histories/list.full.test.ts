// Workflows are found by type and status, however many others are newer.
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { environmentOf, json } from '../../../interfaces/cli/terminal.js';
import { world } from '../../../support/world.js';

it('fills each page with matches, and pages through all of them once', async () => {
  const w = await world();
  try {
    const { workflows } = w.client.instance.ports;
    const chance = new Chance(9);
    const all = Array.from({ length: 2500 }, (_, i) => ({
      id: `w${String(i).padStart(4, '0')}`,
      type: i < 1000 && chance.hit(0.02) ? 'refund' : 'chat',
      status: i < 1000 && chance.hit(0.3) ? ('failed' as const) : ('completed' as const),
    }));
    await Promise.all(
      all.map(({ id, type, status }) =>
        workflows.write(id, { creates: { type, hasTask: false, ifExists: 'write' }, set: { status } }),
      ),
    );
    const list = async (limit: number, ...filter: string[]): Promise<string[]> => {
      const ids: string[] = [];
      for (let cursor: string[] = []; ;) {
        const words = ['workflow', 'list', '--limit', String(limit), ...filter, ...cursor];
        const { items, next } = (await json(words, environmentOf(w))).document;
        ids.push(...items.map((item: { workflow_id: string }) => item.workflow_id));
        if (next === undefined) return ids.sort();
        expect(items).toHaveLength(limit);
        cursor = ['--cursor', next];
      }
    };
    const idsOf = (fits: (one: (typeof all)[number]) => boolean): string[] => all.filter(fits).map(({ id }) => id);
    expect(await list(15, '--type', 'refund')).toEqual(idsOf(({ type }) => type === 'refund'));
    expect(await list(170, '--status', 'failed')).toEqual(idsOf(({ status }) => status === 'failed'));
  } finally {
    await w.close();
  }
}, 60_000);
