// Workflows whose agents are killed repeatedly: each resumes elsewhere, and no finished step runs again.
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { figure } from '../support/load.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { world } from '../support/world.js';

/** MUSTER_KILLS=40 kills 40 agents, which takes several minutes. */
const KILLS = Number(process.env.MUSTER_KILLS ?? 4);
const [WORKFLOWS, STEPS] = [8, 3 * KILLS];
const WITHIN_MS = 120_000 + KILLS * 30_000;

async function survive(settings: Record<string, string | number>): Promise<void> {
  const w = await world({ settings });
  try {
    await w.manager();
    const file = join(mkdtempSync(join(tmpdir(), 'muster-journeys-')), 'log');
    const spawn = (n: number) => w.spawnAgent(`agent-${n}`, { can: ['journey', 'work'], options: { concurrency: 4 } });
    const agents = await Promise.all([0, 1, 2].map(spawn));
    const tasks = await Promise.all(
      Array.from({ length: WORKFLOWS }, () => w.client.submit('journey', { file, steps: STEPS })),
    );
    const results = Promise.all(tasks.map((task) => w.client.result(task)));
    let isOver = false;
    results.then(
      () => (isOver = true),
      () => (isOver = true),
    );
    let kills = 0;
    for (; kills < KILLS && !isOver; kills++) {
      await agents[kills % 3]!.kill();
      agents[kills % 3] = await spawn(kills % 3);
    }
    expect(await results).toEqual(Array(WORKFLOWS).fill((STEPS * (STEPS + 1)) / 2));
    const ended = new Set<string>();
    const repeated: string[] = [];
    let begun = 0;
    for (const line of readFileSync(file, 'utf8').trim().split('\n')) {
      const [what, ...place] = line.split(' ');
      if (what === 'ended') ended.add(place.join(' '));
      else if (ended.has(place.join(' '))) repeated.push(place.join(' '));
      else begun += 1;
    }
    expect(repeated).toEqual([]);
    expect(ended.size).toBe(WORKFLOWS * STEPS);
    for (const task of tasks)
      expect(await w.client.workflows.getState(task)).toMatchObject({ status: 'completed', type: 'journey' });
    figure(`${kills} agents killed under ${WORKFLOWS} workflows: ${begun - ended.size} steps began again, unfinished`);
  } finally {
    await w.close();
  }
}

it('on Redis', () => survive({}), WITHIN_MS);
describeWithPostgres('on PostgreSQL', () => {
  it(
    'resumes without repeating a finished step',
    async () => survive({ MUSTER_POSTGRES_URL: await postgresUrl() }),
    WITHIN_MS,
  );
});
