// Follows docs/start/production.md and docs/guides/changes.md: the project of `muster init` goes into production, and a
// change is deployed while a workflow of the old code waits. The test's servers and ports replace those of the pages.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { root } from '../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { createProject, Reader, read, type Terminal } from '../support/reader.js';
import { type World, world } from '../support/world.js';

const AUTHOR = '-c user.name=Ann -c user.email=ann@example.com -c commit.gpgsign=false';

describeWithPostgres('the last pages of the reading path', () => {
  let w: World;
  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    w.note('helpdesk', ['answer-ticket']);
  });
  afterAll(() => w.close());

  it('deploy a change while a workflow of the old code waits', async () => {
    const project = await createProject();
    const [api, first, second] = await freePorts([undefined, undefined, undefined]);
    const ports: Record<string, number | undefined> = { 8009: api, 9101: first, 9102: second };
    const pages = (read(root, 'docs/start/production.md') + read(root, 'docs/guides/changes.md'))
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
    expect(reader.blocks.map(({ language }) => language)).toEqual(['js']);
  }, 240_000);
});
