// What the HTTP API reports about a workflow: its current activity and its paginated timeline.

import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { type Caller, serving } from '../../../support/http.js';
import { VirtualWorld } from '../../virtual-world.js';

let w: VirtualWorld;
let http: Caller;
beforeAll(async () => {
  w = await VirtualWorld.open();
  await w.manager();
  w.followRealTime();
  http = await serving(w.client);
});
afterAll(async () => {
  await http.stop();
  await w.close();
});

it("reports a workflow's current activity, its start time, and what it waits for", async () => {
  const build = capability('build').handle((_, { approval }) => approval('start'));
  const ship = workflow('ship', async (_, flow) => {
    await flow.step('large', () => 'x'.repeat(700_000));
    await flow.step('larger', () => 'x'.repeat(700_000));
    await flow.event('paid');
    return flow.task('build it', 'build', {});
  });
  await w.join('ops', [ship, build]);
  const { id } = await w.client.submit(ship, {});
  const doing = (waits: string) =>
    w.eventually(
      async () => (await http.ask(`GET /api/v1/workflows/${id}`)).body.doing?.[0],
      (step) => step?.waits_for === waits,
    );
  expect(await doing('event')).toEqual({ name: 'paid', since: expect.any(String), kind: 'event', waits_for: 'event' });
  await http.ask(`POST /api/v1/workflows/${id}/events`, { body: { event: 'paid' } });
  const { name, task } = await doing('task');
  expect(name).toBe('build it');
  await w.client.approve(task);
  expect(await w.client.result(id)).toBe(true);

  const { body: only } = await http.ask(`GET /api/v1/workflows?id=${id}`);
  expect(only).toEqual({ items: [expect.objectContaining({ workflow_id: id, status: 'completed', doing: [] })] });
  expect((await http.ask('GET /api/v1/workflows?id=nobody')).body).toEqual({ items: [] });

  const names: string[] = [];
  let path = `/api/v1/workflows/${id}/steps?limit=100`;
  for (let cursor: string | undefined = ''; cursor !== undefined; path = `${path.split('&')[0]}&cursor=${cursor}`) {
    const { body } = await http.ask(`GET ${path}`);
    names.push(...body.items.map((step: { name: string }) => step.name));
    cursor = body.next;
  }
  expect(names).toEqual(['large', 'larger', 'paid', 'build it']);
  const { body: last } = await http.ask(`GET /api/v1/workflows/${id}/steps?after=2`);
  expect(last.items.map((step: { name: string }) => step.name)).toEqual(['paid', 'build it']);
});

it('resumes a workflow whose program has set it to paused', async () => {
  const { workflows } = w.client;
  const { workflow_id: id } = await workflows.createWorkflow('review');
  expect(await workflows.updateState(id, {}, { status: 'paused' })).toMatchObject({ status: 'paused', paused: true });
  expect(await workflows.resume(id)).toMatchObject({ status: 'running', paused: false });
  // As earlier versions stored it.
  await w.client.instance.ports.workflows.write(id, { set: { status: 'paused', isPaused: true } });
  expect(await workflows.resume(id)).toMatchObject({ status: 'running', paused: false });
});
