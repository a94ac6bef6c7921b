// Follows docs/start/production.md, docs/guides/changes.md and releases.md: the project of `muster init` goes into
// production, and changes are deployed while workflows of the old code wait. The test's servers and ports replace those of the pages.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { eventually } from '../support/eventually.js';
import { root } from '../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { createProject, Reader, read, type Terminal } from '../support/reader.js';
import { type World, world } from '../support/world.js';

const AUTHOR = '-c user.name=Ann -c user.email=ann@example.com -c commit.gpgsign=false';

describeWithPostgres('the pages on production', () => {
  let w: World;
  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
  });
  afterAll(() => w.close());

  it('deploy a change while a workflow of the old code waits', async () => {
    const project = await createProject();
    const [api, first, second] = await freePorts([undefined, undefined, undefined]);
    const ports: Record<string, number | undefined> = { 8009: api, 9101: first, 9102: second };
    const pages = ['start/production', 'guides/changes', 'guides/releases']
      .map((page) => read(root, `docs/${page}.md`))
      .join('')
      // The example ends at this heading of releases.md.
      .replace(/^## Statuses.*/ms, '')
      .replace(/\b(8009|9101|9102)\b/g, (port) => String(ports[port]))
      .replace(/^(AMQP_URL|REDIS_URL|MUSTER_POSTGRES_URL)=.*/gm, (_, name: 'AMQP_URL') => `${name}=${w.settings[name]}`)
      .replaceAll('git commit', `git ${AUTHOR} commit`)
      .replaceAll('npm ci --omit=dev', `ln -s '${project}/node_modules' .`);
    const reader = new Reader(project, pages);

    // The first block sets up the host's own servers, which a test must not touch.
    expect(reader.next()).toContain('apt-get install');
    await reader.run();
    appendFileSync(join(project, '../production/muster.env'), `MUSTER_PREFIX=${w.prefix}\nMUSTER_API_PORT=${api}\n`);
    await reader.run();

    const enter = reader.next();
    const commands = reader.next().trimEnd().split('\n');
    const [, , oldAgent] = await Promise.all(commands.map((command) => reader.serve(enter + command)));
    await reader.expectOutput(await reader.run(enter + reader.next()));
    expect((await fetch(`http://127.0.0.1:${api}/api/v1/tasks`)).status).toBe(401);
    await reader.run(enter + reader.next());
    await reader.poll(enter + reader.next());
    const id = (await reader.run('echo $ID')).trim();
    expect(reader.next('ini')).toContain(commands[2]!.split('npx ')[1]);

    // The check refuses the change, and accepts it with a patch.
    reader.edit('src/tickets.ts');
    await reader.expectOutput(await reader.run(reader.next(), 1));
    reader.edit('src/tickets.ts');
    await reader.expectOutput(await reader.run());

    await reader.run();
    const newAgent = await reader.serve();
    await reader.run(enter + reader.next());
    await oldAgent!.interrupt();
    expect(await w.client.task(id)).toMatchObject({ status: 'suspended' });
    await reader.run(enter + reader.next());
    await reader.expectOutput(newAgent.output);

    expect(await w.client.result(id)).toMatchObject({ sent: true });
    const idOf = ({ output }: Terminal): string => /helpdesk-\w+/.exec(output())![0];
    expect(await w.client.workflows.steps(id)).toMatchObject([
      { name: 'model 1', agent: idOf(oldAgent!) },
      { name: 'review' },
      { name: 'send reply', agent: idOf(newAgent) },
    ]);
    reader.next('js');

    // Three incompatible releases, of which the first two each leave a ticket waiting.
    await reader.run();
    const agents: Terminal[] = [];
    const waiting: string[] = [];
    for (const isLast of [false, false, true]) {
      reader.edit('src/tickets.ts');
      await newAgent.interrupt();
      agents.push(await reader.serve());
      await reader.run(enter + reader.next());
      if (isLast) break;
      const suspended = () => w.client.instance.ports.tasks.list({ states: ['suspended'], limit: 10 });
      const tasks = await eventually(suspended, ({ length }) => length > waiting.length);
      waiting.push(tasks.find((task) => !waiting.includes(task.id))!.id);
    }
    expect(read(project, 'src/tickets.ts')).not.toMatch(/patched|previous/);
    await reader.expectOutput(await reader.run(enter + reader.next()));
    for (const ticket of waiting) await w.client.approve(ticket);
    for (const ticket of waiting) expect(await w.client.result(ticket)).toMatchObject({ sent: true });
    const mailed = () => agents.map(({ output }) => output().match(/(?<=Mail to )\w+/g) ?? []);
    expect(await eventually(mailed, (all) => all.flat().length === 4)).toEqual([['fay'], ['ida', 'gus'], ['hal']]);
    expect(reader.blocks).toEqual([]);
  }, 400_000);
});
