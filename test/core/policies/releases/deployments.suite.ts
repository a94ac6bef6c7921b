// Where work runs when services deploy separately, releases stop early, and deployments go wrong.

import { z } from 'zod';
import { storeReader } from '../../../../src/app/stores.js';
import { closeBreaker, openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { type Client, capability, type Offer, workflow } from '../../../../src/index.js';
import { listExposed } from '../../../../src/modules/tenancy/exposure/exposed.js';
import { backlogSources } from '../../../../src/modules/views/backlog/gauges.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import type { Stage } from './releases.suite.js';

export function deploymentsSuite(open: () => Promise<Stage>): void {
  describe('during deployments', () => {
    let stage: Stage;
    let client: Client;
    let pods = 0;
    beforeEach(async () => {
      stage = await open();
      client = stage.client;
    });
    afterEach(() => stage.close());

    const naming = (release: string) => capability('mail').handle(() => release);
    const deploy = async (release: string, offers: Offer[] = [naming(release)], id = `pod-${++pods}`) => {
      // Deployments are ordered by the millisecond.
      await stage.until(stage.sleep(2));
      const running = await stage.until(stage.join(id, offers, release === '' ? {} : { release }));
      return () => stage.until(running.stop());
    };
    const submit = async (name: string, options = {}) => (await stage.until(client.submit(name, {}, options))).id;
    const result = (id: string) => stage.until(client.result(id));
    const approved = (id: string) => stage.until(client.approve(id)).then(() => result(id));
    const suspended = async (options = {}) => {
      const id = await submit('order', options);
      await stage.until(async () => (await client.task(id))?.status === 'suspended');
      return id;
    };
    const waiting = (release: string) => [workflow('order', (_, flow) => flow.approval('go').then(() => release))];
    const calling = [workflow('order', (_, flow) => flow.approval('go').then(() => flow.task('mail', 'mail', {})))];

    it('keeps a child on its release while two pools are deployed one after the other', async () => {
      await deploy('c1', calling);
      await deploy('c1');
      const [first, second] = [await suspended(), await suspended()];
      await deploy('c2');
      expect(await approved(first)).toBe('c1');
      await deploy('c2', calling);
      expect((await client.releases.get('c1')).services).toMatchObject([
        { status: 'draining' },
        { status: 'draining' },
      ]);
      expect(await approved(second)).toBe('c1');
    });

    it('keeps a release that is held under a name that another service has used', async () => {
      await deploy('c2', calling);
      await deploy('c1');
      await stage.until(client.releases.promote('c2', { percent: 0, capability: 'mail' }));
      await deploy('c2');
      expect((await client.releases.get('c2')).services).toContainEqual(
        expect.objectContaining({ capabilities: ['mail'], status: 'standby', can_shut_down: false }),
      );
      expect(await result(await submit('mail'))).toBe('c1');
    });

    it('calls the current release of a service that was deployed alone', async () => {
      await deploy('c1', calling);
      await deploy('c1');
      await deploy('c2');
      expect(await approved(await suspended())).toBe('c2');
    });

    it('gives a service a name that another service has rolled back', async () => {
      await deploy('2', waiting('2'));
      await stage.until(client.releases.rollback('2'));
      await deploy('1');
      await deploy('2');
      expect(await result(await submit('mail'))).toBe('2');
    });

    it('gives new work to a rolled-back release only until another is ready', async () => {
      await deploy('v2');
      await stage.until(client.releases.rollback('v2'));
      expect(await result(await submit('mail'))).toBe('v2');
      await (await deploy('v1'))();
      const id = await submit('mail');
      expect((await stage.why(id)).sentence).toContain("release 'v2' could run it, but takes no new work");
      await deploy('v1');
      expect(await result(id)).toBe('v1');
    });

    async function beginRun(options = {}): Promise<[string, string]> {
      const later = { capability: 'mail', after: ['mail'], constraints: { requires_approval: true } };
      const { id } = await stage.until(client.run({ tasks: [{ capability: 'mail' }, later, later], ...options }));
      await result(`${id}.mail`);
      return [`${id}.mail-2`, `${id}.mail-3`];
    }

    it('does not return a run to the release that it had to leave', async () => {
      const stop = await deploy('v1');
      const [second, third] = await beginRun();
      await deploy('v2');
      expect(await client.releases.get('v1')).toMatchObject({ can_shut_down: false, has_runs: true });
      await stop();
      expect(await approved(second)).toBe('v2');
      await deploy('v1');
      expect(await approved(third)).toBe('v2');
    });

    it('lets a run wait for its release, until a move is forced', async () => {
      const stop = await deploy('v1');
      const [second, third] = await beginRun({ wait_for_release: true });
      await deploy('v2');
      await stop();
      await stage.until(client.approve(second));
      expect(await client.releases.get('v1')).toMatchObject({ status: 'stranded' });
      expect((await stage.until(client.releases.move('v1'))).stayed).toEqual({ unproven: 1, follows: 1 });
      await deploy('v1');
      expect(await result(second)).toBe('v1');
      expect((await stage.until(client.releases.move('v1'))).stayed).toEqual({ unproven: 1 });
      await stage.until(client.releases.move('v1', { force: 'reviewed' }));
      expect(await approved(third)).toBe('v2');
    });

    it('counts and explains the tasks of a run under its release', async () => {
      let end = (): void => undefined;
      const busy = new Promise<void>((resolve) => {
        end = resolve;
      });
      const slow = capability('mail').handle((input) => ((input as { waits?: true }).waits ? busy : null));
      await stage.until(stage.join('old', [slow], { release: 'v1', concurrency: 1 }));
      const gated = { capability: 'mail', parameters: { waits: true }, constraints: { requires_approval: true } };
      const { tasks } = await stage.until(client.run({ tasks: [{ capability: 'mail' }, gated, gated] }));
      const [first, second, third] = tasks as [string, string, string];
      await result(first);
      await deploy('v2');
      await stage.until(client.approve(second));
      await stage.until(async () => (await client.task(second))?.status === 'running');
      await stage.until(client.approve(third));
      const { ports } = client.instance;
      await stage.until(async () => (await ports.tasks.backlog()).groups[0]?.release === 'v1');
      expect((await backlogSources(ports).backlog!()).startable).toMatchObject([{ release: 'v1', tasks: 1 }]);
      expect(await explain(storeReader(client.instance), third)).toMatchObject({ reason: 'agents_full' });
      end();
      await result(third);
      expect(await ports.tasks.backlog()).toMatchObject({ groups: [], isOutdated: false });
    });

    it('names the breaker of the release that a run stays on', async () => {
      await deploy('v1');
      const [second] = await beginRun({});
      await deploy('v2');
      await stage.until(openBreaker(client.instance, 'capability:mail/v1', { by: 'ann', reason: 'outage' }));
      await stage.until(client.approve(second));
      const { facts } = await explain(storeReader(client.instance), second);
      expect(facts).toMatchObject({ breaker: 'capability:mail/v1' });
    });

    it('moves a task that a release has rejected to a capability of that release', async () => {
      const stop = await deploy('v1');
      const id = await submit('mail', { delayMs: 3_600_000 });
      const strict = capability('mail', { input: z.object({ to: z.string() }) }).handle(() => 'strict');
      await deploy('v2', [strict, capability('order').handle(() => 'moved')]);
      await stop();
      await stage.until(client.backlog.runNow({ capability: 'mail' }));
      await stage.until(async () => (await client.instance.ports.tasks.backlog()).groups[0]?.release === 'v1');
      await stage.until(client.backlog.move({ capability: 'mail' }, 'order'));
      expect(await result(id)).toBe('moved');
    });

    it("runs the child of a running handler on that handler's release", async () => {
      const parent = capability('order').handle(async (_, context) => {
        await client.releases.promote('v2');
        return context.client.result(await context.client.submit('mail', {}));
      });
      await deploy('v2');
      await deploy('v1', [parent, naming('v1')]);
      expect(await result(await submit('order'))).toBe('v1');
    });

    it('continues a workflow from before releases on the first release', async () => {
      const stop = await deploy('', waiting(''));
      const id = await suspended();
      for (const release of ['v1', 'v2']) await deploy(release, waiting(release));
      await stop();
      expect(await approved(id)).toBe('v1');
    });

    it.each(['v2', ''])('continues an addressed workflow when its agent returns with release %j', async (release) => {
      const stop = await deploy('v1', waiting('v1'), 'ann');
      const [early, late] = [await suspended({ assignedTo: 'ann' }), await suspended({ assignedTo: 'ann' })];
      await stop();
      await stage.until(client.approve(early));
      await deploy(release, waiting(release), 'ann');
      expect([await result(early), await approved(late)]).toEqual([release, release]);
    });

    it.each([
      [z.object({ locale: z.string() }), 'draining'],
      [z.object({ locale: z.string().optional() }), 'retired'],
    ])('needs a release for a delayed task only if the current one rejects it (%#)', async (input, status) => {
      await deploy('v1');
      await submit('mail', { delayMs: 3_600_000 });
      await deploy('v2', [capability('mail', { input }).handle(() => 'v2')]);
      expect(await client.releases.get('v1')).toMatchObject({ status });
    });

    it('needs a stopped release again for a capability that its successor lacks', async () => {
      await (await deploy('v1', [naming('v1'), ...waiting('v1')]))();
      await deploy('v2');
      expect(await client.releases.get('v1')).toMatchObject({ status: 'retired' });
      await submit('order', { delayMs: 3_600_000 });
      expect(await client.releases.get('v1')).toMatchObject({ status: 'standby' });
    });

    const order = { by: 'ops', reason: 'a test' };

    it('frees the tasks behind the breakers of a release that is rolled back', async () => {
      for (const release of ['v1', 'v2']) await deploy(release);
      for (const name of ['tenant:mail:acme/v2', 'capability:mail/v2']) {
        await openBreaker(client.instance, name, order);
        expect((await stage.why(await submit('mail', { tenant: 'acme' }))).facts.breaker).toBe(name);
      }
      await stage.until(client.releases.rollback('v2'));
      for (const { id } of await client.tasks()) expect(await result(id)).toBe('v1');
    });

    it.each(['capability:mail', 'capability:mail/v1'])("closes %s by the capability's name", async (name) => {
      await deploy('v1');
      await openBreaker(client.instance, name, order);
      const id = await submit('mail');
      expect((await stage.why(id)).facts.breaker).toBe(name);
      await stage.until(closeBreaker(client.instance, 'capability:mail', order));
      expect(await result(id)).toBe('v1');
    });

    it('exposes what the current release declares', async () => {
      await stage.until(client.releases.promote('held', { percent: 0 }));
      for (const release of ['v1', 'v2', 'v1', 'held'])
        await deploy(release, [
          capability('mail', { expose: ['mcp'], description: release, input: z.object({}) }).handle(() => null),
        ]);
      await stage.until(async () => (await client.instance.agents()).all().length === 4);
      expect(await listExposed(client.instance, 'mcp')).toMatchObject([{ description: 'v2' }]);
    });

    it('stops using releases after a rollback and a forced move', async () => {
      await deploy('v1', waiting('v1'));
      const id = await suspended();
      await deploy('', waiting('none'));
      await stage.until(client.releases.rollback('v1'));
      await stage.until(client.releases.move('v1', { force: 'the code is the same' }));
      expect([await approved(id), await approved(await suspended())]).toEqual(['none', 'none']);
      expect(await client.releases.get('v1')).toMatchObject({ can_shut_down: true });
    });
  });
}
