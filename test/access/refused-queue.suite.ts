// An agent offers a capability that its roster entry lacks, so RabbitMQ denies access to that capability's queues.

import { referenceAgents } from '../../samples/src/agents.js';
import { probesOf } from '../../src/app/telemetry/health.js';
import { capability } from '../../src/core/worker/capability.js';
import { startReferenceAgent } from '../../src/interfaces/cli/samples/start.js';
import { aRepository } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { modelServer } from '../support/model-server.js';
import { LockedWorld } from './locked-world.js';

describe('a capability that is not in the roster', () => {
  const modes = ['pull', 'push'] as const;
  const rosterWith = (...capabilities: string[]) => ({
    agents: modes.map((id) => ({ id, capabilities: capabilities.map((name) => `${name}-${id}`) })),
  });
  let locked: LockedWorld;
  beforeAll(async () => {
    locked = await LockedWorld.start();
    locked.writeRoster(rosterWith('greet'));
    await locked.apply();
    await locked.startManager();
  });
  afterAll(() => locked.stop());

  it('affects only its own tasks, is reported once with the remedy, and recovers when access is granted', async () => {
    const { w } = locked;
    const fleet = [];
    for (const fetchMode of modes) {
      const [greet, farewell] = [`greet-${fetchMode}`, `farewell-${fetchMode}`];
      const backlog = await Promise.all(Array.from({ length: 10 }, () => w.client.submit(greet, {})));
      const offers = [greet, farewell].map((name) => capability(name).handle((_, { attempt }) => attempt));
      const { instance } = await w.join(
        fetchMode,
        offers,
        { concurrency: 2, fetchMode },
        locked.settings(`agent.${fetchMode}`),
      );
      expect(await Promise.all(backlog.map((task) => w.client.result(task)))).toEqual(backlog.map(() => 1));

      const remedy = new RegExp(`Add '${farewell}' .* roster \\(agents.yaml\\), then run 'muster access apply'`);
      // The agent learns of the refusal when it first reads that queue, which may be after the backlog.
      expect(await eventually(probesOf(instance).ready, ({ ok }) => !ok)).toMatchObject({
        ok: false,
        body: { missing: [{ what: 'broker', why: expect.stringMatching(remedy) }] },
      });
      expect(probesOf(instance).alive().ok).toBe(true);
      const failures = w.seen('loop.failed', ({ source }) => source === instance.id);
      expect(failures.map(({ error }) => error)).toEqual([expect.stringMatching(remedy)]);
      fleet.push({ instance, refused: await w.client.submit(farewell, {}) });
    }

    locked.writeRoster(rosterWith('greet', 'farewell'));
    await locked.apply();
    for (const { instance, refused } of fleet) {
      expect(await w.client.result(refused)).toBe(1);
      await eventually(probesOf(instance).ready, ({ ok }) => ok);
    }
    // A refusal closes a channel. On a shared channel it would have returned the messages of running tasks to their queues.
    expect(w.seen('task.duplicate')).toEqual([]);
  });

  it('does not keep an agent from finding its other queues on demand', async () => {
    const { w } = locked;
    locked.writeRoster({ agents: [{ id: 'lazy', capabilities: ['allowed'] }] });
    await locked.apply();
    const offers = ['allowed', 'denied'].map((name) => capability(name).handle(() => name));
    const settings = { ...locked.settings('agent.lazy'), MUSTER_QUEUES: 'on-demand', MUSTER_ASSIGN: 'off' };
    const running = await w.join('lazy', offers, {}, settings);
    expect(await w.client.result(await w.client.submit('allowed', {}, { priority: 'P0' }))).toBe('allowed');
    expect(await w.client.instance.ports.bus.inspect(w.queueOf('allowed'))).toBeUndefined();
    await running.stop();
  });

  it.each([
    ['without', []],
    ['with', ['plan-and-run']],
  ])('starts an orchestrator that has a model %s the planner, as its roster says', async (id, more) => {
    const orchestrator = referenceAgents.get('orchestrator')!;
    const capabilities = [...orchestrator.definition.offers.map(({ name }) => name), ...more];
    locked.writeRoster({ agents: [{ id, capabilities }] });
    await locked.apply();
    const server = await modelServer();
    const model = { MUSTER_LLM_URL: `${server.url}/messages`, MUSTER_LLM_KEY: 'k', MUSTER_LLM_MODEL: 'm' };
    const options = { settings: { ...locked.settings(`agent.${id}`), ...model }, signals: false };
    const warnings: string[] = [];
    const running = await startReferenceAgent(orchestrator, id, options, (line) => warnings.push(line));
    try {
      const card = await locked.w.client.instance.ports.agents.find(id);
      expect(card!.capabilities.map(({ name }) => name).sort()).toEqual(capabilities.sort());
      expect(warnings).toEqual(more.length > 0 ? [] : [expect.stringContaining("add 'plan-and-run'")]);
      await eventually(probesOf(running.instance).ready, ({ ok }) => ok);
    } finally {
      await Promise.all([running.stop(), server.stop()]);
    }
  });

  it('starts an upgraded agent with the capabilities of its earlier roster, and names the others', async () => {
    const id = 'reviewer';
    locked.writeRoster({ agents: [{ id, capabilities: ['code-review'] }] });
    await locked.apply();
    const { client } = locked.w;
    const repo = await aRepository({ 'a.txt': 'a\n' }, { 'a.txt': 'b\n' });
    const waiting = await client.submit('code-review', { repo, base: 'main~1', head: 'main' });
    const options = { settings: locked.settings(`agent.${id}`), signals: false };
    const warnings: string[] = [];
    const running = await startReferenceAgent(referenceAgents.get('code-review')!, id, options, (line) =>
      warnings.push(line),
    );
    try {
      expect(warnings).toEqual([expect.stringContaining("add 'review_pr', 'diagnose', 'apply_fix' to")]);
      expect((await client.instance.ports.agents.find(id))!.capabilities).toMatchObject([{ name: 'code-review' }]);
      expect(await client.result(waiting)).toMatchObject({ verdict: 'approve' });
      await eventually(probesOf(running.instance).ready, ({ ok }) => ok);
    } finally {
      await running.stop();
    }
  });

  it('lets a restricted agent pass a diagnosis on to the infrastructure agent', async () => {
    const agents = ['cicd', 'infrastructure'].map((id) => referenceAgents.get(id)!.definition);
    locked.writeRoster({
      agents: agents.map(({ id, offers }) => ({ id, capabilities: offers.map(({ name }) => name) })),
    });
    await locked.apply();
    for (const { id, offers } of agents) await locked.w.join(id, offers, {}, locked.settings(`agent.${id}`));
    expect(await locked.w.client.request('cicd', 'diagnose', { issue: { environment: 'none' } })).toMatchObject({
      diagnosis: expect.stringContaining('Nothing is deployed'),
    });
  });
});
