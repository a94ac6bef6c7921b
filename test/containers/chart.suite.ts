// The chart's defaults, with Jaeger, a publisher, and a pool on the image of a new worker project.
import { randomBytes } from 'node:crypto';
import type { Release } from '../../src/modules/automation/releases/contract.js';
import { eventually } from '../support/eventually.js';
import type { Container } from './container.js';
import { Engine } from './engine.js';
import { HelmRelease } from './helm-release.js';
import { templateImage } from './images.js';
import { expectKeysHidden, muster, publish, Tasks, ticket } from './uses.js';

const valuesWith = (helpdesk: object) => ({
  jaeger: { enabled: true },
  publishers: [{ name: 'shop' }],
  pools: [
    { name: 'greeter', sample: 'greeter', capabilities: ['greet'] },
    { name: 'helpdesk', image: 'helpdesk:1', capabilities: ['answer-ticket'], ...helpdesk },
  ],
});

interface Span {
  readonly spanID: string;
  readonly operationName: string;
  readonly references: readonly { readonly refType: string; readonly spanID: string }[];
}

const parentOf = ({ references }: Span) => references.find(({ refType }) => refType === 'CHILD_OF')?.spanID;

export function describeChart(): void {
  describe('the chart', () => {
    let engine: Engine;
    let helm: HelmRelease;
    let manager: Container;
    let tasks: Tasks;
    let amqpUrl: string;

    const expose = (workload: string, port: number) => engine.expose(helm.container(workload), port);

    beforeAll(async () => {
      engine = await Engine.open();
      helm = new HelmRelease(engine, { 'helpdesk:1': () => templateImage('worker') });
      await helm.apply(valuesWith({ release: 'monday' }));
      manager = helm.container('muster-manager');
      tasks = await Tasks.open(manager, await expose('muster-api', 8009));
      amqpUrl = `amqp://muster.shop:${helm.password('MUSTER_SHOP_PASSWORD')}@${await expose('muster-rabbitmq', 5672)}`;
    });
    afterAll(() => engine.close());

    it('passes `helm test`', async () => {
      expect(await helm.test()).toEqual([expect.stringContaining('Hello, Helm!')]);
    });

    it('runs a task that is published from outside', async () => {
      const id = await publish(amqpUrl, 'answer-ticket', ticket(5));
      expect(await tasks.until(id, 'completed')).toMatchObject({ result: { sent: true } });
    });

    it('keeps API keys from an agent', () =>
      expectKeysHidden(manager, helm.container('muster-agents-helpdesk-monday')));

    it("shows one connected trace in Jaeger, from the publisher's span to the workflow's steps", async () => {
      const traceId = randomBytes(16).toString('hex');
      const spanId = randomBytes(8).toString('hex');
      const now = `${Date.now()}000000`;
      const span = { traceId, spanId, name: 'checkout', startTimeUnixNano: now, endTimeUnixNano: now };
      const resource = { attributes: [{ key: 'service.name', value: { stringValue: 'shop' } }] };
      const exported = await fetch(`http://${await expose('muster-jaeger', 4318)}/v1/traces`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ resourceSpans: [{ resource, scopeSpans: [{ spans: [span] }] }] }),
      });
      expect(exported.status).toBe(200);
      const id = await publish(amqpUrl, 'answer-ticket', ticket(5), { traceparent: `00-${traceId}-${spanId}-01` });
      await tasks.until(id, 'completed');

      const url = `http://${await expose('muster-jaeger', 16686)}/api/traces/${traceId}`;
      const look = async () => {
        const { data } = (await (await fetch(url)).json()) as { data: { spans: Span[] }[] | null };
        const spans = data?.[0]?.spans ?? [];
        const roots = spans.filter((one) => !spans.some(({ spanID }) => spanID === parentOf(one)));
        return { names: spans.map((one) => one.operationName), roots: roots.map((one) => one.operationName) };
      };
      const isWhole = ({ names, roots }: Awaited<ReturnType<typeof look>>): boolean =>
        `${roots}` === 'checkout' && ['answer-ticket', 'send reply'].every((part) => `${names}`.includes(part));
      await eventually(look, isWhole, { everyMs: 1000 });
    });

    it('replays a dead letter after its input is corrected', async () => {
      const id = await publish(amqpUrl, 'answer-ticket', ticket('five'));
      await tasks.until(id, 'dead');
      const [letter] = await eventually(
        () => muster<{ id: string }[]>(manager, 'dlq', 'list', '--task', id),
        (letters) => letters.length > 0,
      );
      await muster(manager, 'dlq', 'edit', letter!.id, '--set', 'refundUsd=5');
      await manager.exec('muster', 'dlq', 'replay', letter!.id);
      expect(await tasks.until(id, 'completed')).toMatchObject({ result: { sent: true } });
    });

    it('deploys a release, and finishes waiting work on the old one before that is removed', async () => {
      const waiting = await publish(amqpUrl, 'answer-ticket', ticket(200));
      await tasks.until(waiting, 'suspended');

      const oldReleases = [{ release: 'monday', image: 'helpdesk:1' }];
      const replaced = await helm.apply(valuesWith({ release: 'tuesday', oldReleases }));
      const next = await publish(amqpUrl, 'answer-ticket', ticket(5));
      expect(await tasks.until(next, 'completed')).toMatchObject({ release: 'tuesday' });
      await manager.exec('muster', 'task', 'approve', waiting);
      expect(await tasks.until(waiting, 'completed')).toMatchObject({ release: 'monday', result: { sent: true } });

      for (const [release, old] of [
        ['monday', 'tuesday'],
        ['tuesday', 'monday'],
      ]) {
        await helm.apply(valuesWith({ release, oldReleases: [{ release: old, image: 'helpdesk:1' }] }));
        const id = await publish(amqpUrl, 'answer-ticket', ticket(5));
        expect(await tasks.until(id, 'completed')).toMatchObject({ release });
      }

      const { items } = await muster<{ items: Release[] }>(manager, 'release', 'list');
      expect(items.find(({ name }) => name === 'monday')).toMatchObject({ pinned: 0 });
      const removed = await helm.apply(valuesWith({ release: 'tuesday' }));
      const stopped = [...replaced, ...removed].map(({ service, exitCode }) => [service.env!.MUSTER_RELEASE, exitCode]);
      expect(new Set(stopped.map(String))).toEqual(new Set(['monday,0']));
    });
  });
}
