// A new Compose installation, as shipped, to which the images of the templates are added.
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { copyWithSecrets } from '../deploy/tools.js';
import { Compose } from './compose-services.js';
import type { Container } from './container.js';
import { Engine } from './engine.js';
import { templateImage } from './images.js';
import { recipe } from './manual.js';
import { expectKeysHidden, muster, publish, Tasks, ticket } from './uses.js';

/** Follows the manual for the worker, and likewise for the chat. Returns the folder of compose.yaml. */
function addPools(copy: string): string {
  const folder = join(copy, 'compose');
  const edit = (file: string, change: (text: string) => string): void =>
    writeFileSync(join(folder, file), change(readFileSync(join(folder, file), 'utf8')));
  const withChat = (text: string): string =>
    text +
    text.replaceAll('helpdesk', 'chat').replaceAll('HELPDESK', 'CHAT').replace('answer-ticket', 'support, shipping');
  edit('agents.yaml', (text) => text.replace('\nagents:\n', (line) => line + withChat(recipe('pool'))));
  const services = `${withChat(recipe('service'))}      AGENT_ID: chat-1\n`;
  edit('compose.yaml', (text) => text.replace('\n  rabbitmq:\n    <<', (next) => `\n${services}${next}`));
  // Loki has no stand-in, and the chart's test covers Jaeger.
  edit('.env', (text) => text.replace(',obs', '').replace(/^(MUSTER_LOKI_URL|OTEL_\w+)=.*\n/gm, ''));
  execFileSync('sh', ['../secrets.sh', '.env'], { cwd: folder });
  return folder;
}

export function describeCompose(): void {
  describe('Compose', () => {
    let copy: string;
    let engine: Engine;
    let compose: Compose;
    let manager: Container;
    let tasks: Tasks;
    let amqpUrl: string;

    beforeAll(async () => {
      copy = copyWithSecrets('compose/.env');
      const folder = addPools(copy);
      engine = await Engine.open();
      compose = new Compose(engine, folder, {
        'helpdesk:1': () => templateImage('worker'),
        'chat:1': () => templateImage('chat'),
      });
      manager = await compose.up('manager');
      tasks = await Tasks.open(manager, await compose.published(8009));
      const { MUSTER_APP_PASSWORD } = parseEnv(readFileSync(join(folder, '.env'), 'utf8')) as Record<string, string>;
      amqpUrl = `amqp://muster.app:${MUSTER_APP_PASSWORD}@${await compose.published(5672)}`;
    });
    afterAll(async () => {
      await engine.close();
      rmSync(copy, { recursive: true });
    });

    it('runs a task that is published from outside', async () => {
      await compose.up('greeter');
      const id = await publish(amqpUrl, 'greet', { name: 'Ann' });
      expect(await tasks.until(id, 'completed')).toMatchObject({ result: 'Hello, Ann!' });
    });

    it("runs a workflow on the worker's image, added as the manual says", async () => {
      await compose.up('helpdesk');
      const id = await publish(amqpUrl, 'answer-ticket', ticket(5));
      expect(await tasks.until(id, 'completed')).toMatchObject({ result: { sent: true }, release: '1' });
    });

    it('keeps API keys from an agent', async () => expectKeysHidden(manager, await compose.up('greeter')));

    it('exports and imports dead letters in a read-only container', async () => {
      await compose.up('greeter');
      const id = await publish(amqpUrl, 'greet', { name: 7 });
      await tasks.until(id, 'dead');
      const exported = await manager.exec('muster', 'dlq', 'export');
      expect(exported.split('\n').map((line) => JSON.stringify(JSON.parse(line)))).toEqual([
        expect.stringContaining(id),
      ]);
      await manager.exec('sh', '-c', 'printf "%s\\n" "$0" | muster dlq import -', exported);
    });

    it("runs the agent and the web server of the chat's image", async () => {
      const agent = await compose.up('chat');
      const id = await publish(amqpUrl, 'shipping', { parcel: 'PX-77' });
      expect(JSON.stringify(await tasks.until(id, 'completed'))).toContain('chat-1');
      const args = ['next', 'start', '--hostname', '0.0.0.0'];
      const web = await engine.serve({ ...agent.service, name: 'web', aliases: [], args, ready: { port: 3000 } });
      const address = await engine.expose(web, 3000);
      expect((await fetch(`http://${address}/chat/first`)).status).toBe(200);
      expect(await (await fetch(`http://${address}/api/chat?id=first`)).json()).toMatchObject({ code: 'NO_LOGIN' });
    });

    it("runs a workflow on the Python project's image, which drains on SIGTERM", async () => {
      const scope = ['--role=agent', '--agent=desk-7', '--capability=answer_ticket', '--label=python'];
      const agent = await engine.serve({
        name: 'python',
        image: await templateImage('python'),
        env: {
          AGENT_ID: 'desk-7',
          MUSTER_RELEASE: 'first',
          MUSTER_API_URL: 'http://api:8009',
          MUSTER_API_KEY: await manager.exec('muster', 'access', 'keys', 'create', ...scope),
        },
        mounts: [{ target: '/tmp' }],
        ready: { port: 9464, path: '/readyz' },
      });
      const input = JSON.stringify({ customer: 'ann', message: 'It broke.', refund_usd: 5 });
      const { id } = await muster<{ id: string }>(manager, 'submit', 'answer_ticket', input);
      expect(await tasks.until(id, 'completed')).toMatchObject({ result: { sent: true }, release: 'first' });
      await agent.signal('SIGTERM');
      expect(await agent.exited).toBe(0);
    });
  });
}
