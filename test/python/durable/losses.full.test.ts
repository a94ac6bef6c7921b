// With PostgreSQL, a loss of data in either store repeats no step or undo of a healthy Python agent.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyHistories, heldBy, loadSnapshot, takeSnapshot } from '../../modules/storage/recovery/snapshots.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';
import { killPythons, type PythonProcess, startAgent } from '../support.js';

jest.setTimeout(90_000);

describeWithPostgres('a Python workflow', () => {
  let w: World;
  let http: Caller;
  let python: PythonProcess;
  let folder: string;

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-losses-'));
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await w.manager();
    await eventually(() => w.client.instance.ports.recovery!.isComplete(), Boolean);
    http = await serving(w.client);
    python = await startAgent('losses.py', { api: http.api.url });
  });
  afterEach(async () => {
    await killPythons();
    await http.stop();
    await w.close();
    rmSync(folder, { recursive: true });
  });

  const effects = () => python.stdout.match(/(?<=effect: )\w+/g);
  const suspended = (id: string) =>
    eventually(
      () => w.client.task(id),
      (task) => task?.status === 'suspended',
    );

  it.each([
    ['def', 'emptied'],
    ['async def', 'rewound'],
  ])('finishes an undo that is a %s once if Redis is %s', async (kind, loss) => {
    const gate = join(folder, 'gate');
    const { id } = await w.client.submit('order', { gate, kind });
    await suspended(id);
    const data = loss === 'emptied' ? [] : await takeSnapshot(w);
    await w.client.workflows.send(id, 'fate', 'dead');
    await python.printed('effect: refund');
    // A confirm that is stored after the loss would delay the task until its message is checked.
    await w.client.instance.dispatcher.flushed();
    await loadSnapshot(w, data);
    await eventually(
      () => w.client.task(`${id}.undo-1`),
      (task) => task?.status === 'suspended' || effects()!.length > 2,
    );
    writeFileSync(gate, '');
    expect(await w.client.result(`${id}.undo-1`)).toEqual({ undone: ['charge'] });
    expect(effects()).toEqual(['charge', 'refund']);
  });

  it('is held if PostgreSQL has lost its step', async () => {
    const { id } = await w.client.submit('order', { gate: folder, kind: 'def' }, { requiresApproval: true });
    const failOver = await copyHistories(w);
    await w.client.approve(id);
    await suspended(id);
    await failOver();
    await w.client.workflows.send(id, 'fate', 'completed');
    const key = await heldBy(w, id);
    expect(effects()).toEqual(['charge']);
    await w.client.approve(id, { key });
    await w.client.result(id);
  });
});
