// The Python examples that no test in test/python/ runs. The fragments share one process of pytest, because importing
// the frameworks takes seconds.
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability } from 'muster';
import { environmentOf } from '../interfaces/cli/terminal.js';
import { type Application, application } from '../modules/database/application.js';
import { Foreign, missing, PYTHON } from '../protocol/foreign.js';
import { killPythons, PYTEST, runPython, spawnPython } from '../python/support.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { aFolder } from '../support/muster-program.js';
import { describeWithPostgres } from '../support/postgres.js';
import { itUnless } from '../support/skip.js';
import { example, ROOT, read } from './blocks.js';
import { evaluate, type Untyped } from './evaluate.js';
import { shell } from './shell.js';

jest.setTimeout(240_000);
afterAll(killPythons);

/** Loading the other plugins of the test environment takes seconds. */
const PLUGINS = { PYTEST_DISABLE_PLUGIN_AUTOLOAD: '1', PYTEST_ADDOPTS: '-p pytest_muster' };

describeWithPostgres('the pages on Python', () => {
  let app: Application;
  let http: Caller;
  const cwd = aFolder();
  const save = (file: string, code: string): string => {
    writeFileSync(join(cwd, file), code);
    return file;
  };

  beforeAll(async () => {
    app = await application();
    await app.w.manager();
    http = await serving(app.w.client);
  });
  afterAll(async () => {
    await killPythons();
    await http.stop();
    await app.close();
  });

  it('greet the world', async () => {
    const program = save('hello.py', example('integrations/python', 'Agent("greeter")'));
    expect(await runPython([program], { cwd, api: http.api.url })).toBe('Hello, world!\n');
  });

  it('render in a child process', async () => {
    const code = example('integrations/python', 'executor="process"').replace('...', 'return f"{page} {os.getppid()}"');
    const prelude = 'import os\nfrom muster import Agent, SyncContext\nagent = Agent("renderer")\n';
    const python = await spawnPython([save('renderer.py', prelude + code)], { cwd, api: http.api.url });
    const [page, parent] = String(
      await app.w.client.result(await app.w.client.submit('render', { page: 'home' })),
    ).split(' ');
    expect([page, Number(parent) === process.pid]).toEqual(['home', false]);
    await python.stop();
  });

  it('publish a post after its review and an approval', async () => {
    const { client } = app.w;
    const program = save('publisher.py', example('integrations/python-langgraph', 'Agent("publisher")'));
    const python = await spawnPython([program], { cwd, api: http.api.url });
    await app.w.join('post-reviewer', (await evaluate(read('examples/post-reviewer.mjs'))).offers);
    const [, , submit, approve] = example('integrations/python-langgraph', 'python publisher.py &').split('\n');
    const environment = environmentOf(app.w);
    const ID = (await shell(submit!, { environment })).out.trim();
    await eventually(
      () => client.approvals(),
      ({ length }) => length > 0,
      { withinMs: 120_000 },
    );
    await shell(approve!, { environment, replace: { ID } });
    expect(await client.result(ID)).toEqual(
      JSON.parse(example('integrations/python-langgraph', '"is_published":true')),
    );
    await python.stop();
  });

  it('have fragments and tests that pass', async () => {
    const examples = {
      middleware: example('guides/application', '@agent.middleware'),
      breaker: example('guides/breakers', 'with context.breaker'),
      submit: example('guides/database', 'pool.connection()'),
      order: example('guides/database', '@agent.workflow'),
      sqlalchemy: example('guides/database', '# SQLAlchemy'),
      conversation: example('integrations/python-langgraph', 'order_key="ann"'),
      key: example('integrations/python-pydantic-ai', 'run.deps.customer'),
      check: example('integrations/python-workflows', 'check_workflows'),
    };
    save('examples.json', JSON.stringify(examples));
    save('test_shop.py', example('integrations/python-workflows', 'Agent("shop")'));
    copyFileSync(join(__dirname, 'test_fragments.py'), join(cwd, 'test_fragments.py'));
    const env = {
      ...PLUGINS,
      SHOP_URL: app.url,
      MUSTER_PREFIX: app.w.prefix,
      MUSTER_PROGRAM: join(ROOT, 'bin/muster.cjs'),
    };
    expect(await runPython(PYTEST, { cwd, api: http.api.url, env })).toMatch(/^10 passed/m);
  });
});

itUnless(missing('pika'))(
  'the guide to publishing gets a result over HTTP and as a reply, reaches one agent, and publishes a DAG',
  async () => {
    const foreign = await Foreign.open();
    const { client, prefix, amqpUrl, settings } = foreign;
    const http = await serving(client);
    const user = decodeURIComponent(new URL(amqpUrl).username) || 'guest';
    try {
      await foreign.join(
        'resizer',
        capability('resize').handle((input) => `${(input as Untyped).width} wide`),
      );
      const program = join(aFolder(), 'publish.py');
      writeFileSync(program, example('guides/publishing', 'confirm_delivery').replace('"muster.', `"${prefix}.`));
      const [publish, show] = example('guides/publishing', 'python3 publish.py').split('\n');
      const replace = { URL: amqpUrl, 'python3 publish.py': `${PYTHON} ${program}` };
      await shell(publish!, { environment: settings, replace });
      await eventually(
        () => client.task('resize-cat'),
        (task) => task?.status === 'completed',
      );
      const { out } = await shell(`${show}\n${example('guides/publishing', 'curl ')}`, {
        environment: settings,
        replace: { 'http://127.0.0.1:8009': http.api.url },
      });
      expect(out).toMatch(/200 wide.*"output":"200 wide"/s);

      const fragments = example('guides/publishing', 'queue_declare', '"muster.agent"').replaceAll(
        '"muster.',
        `"${prefix}.`,
      );
      writeFileSync(
        program,
        `import json, os, pika
channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
user, task_id, body = "${user}", "resize-7", json.dumps({"capability": "resize", "parameters": {"width": 7}})
${fragments}
print(next(channel.consume(queue, auto_ack=True))[2].decode())
${example('guides/publishing', '"muster.submit"').replace('"muster.', `"${prefix}.`)}
print(next(channel.consume(queue, auto_ack=True))[2].decode())
channel.queue_delete(queue)`,
      );
      const reply = await foreign.run(program);
      const replies = reply.out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
      expect([reply.err, ...replies]).toMatchObject([
        '',
        { status: 'completed', output: '7 wide' },
        { status: 'completed', tasks: [{ key: 'preview' }, { key: 'print', status: 'completed' }] },
      ]);
      expect(await client.task('resize-7')).toMatchObject({ assigned_to: 'resizer' });
    } finally {
      await http.stop();
      await foreign.close();
    }
  },
);
