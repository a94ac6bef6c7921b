// The first task after a deployment: the image's program, started with the arguments from compose.yaml and the
// manifest, runs the task that the docs suggest. It uses real servers, but no container.
import { parse, parseAllDocuments } from 'yaml';
import { read } from '../deploy/tools.js';
import { Foreign } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { printed, root, run } from '../support/muster-program.js';

interface Compose {
  readonly services: { readonly greeter: { readonly entrypoint: readonly string[] } };
}
interface Manifest {
  readonly kind: string;
  readonly spec: {
    readonly template: { readonly spec: { readonly containers: readonly { args: readonly string[] }[] } };
  };
}

/** The arguments of the image's `node /app/dist/cli/reference-agent.js`, with this replica's name filled in. */
const started: Readonly<Record<string, () => readonly string[]>> = {
  'docs/operations/deployment.md': () => {
    const { entrypoint } = (parse(read('deploy/compose/compose.yaml'), { merge: true, maxAliasCount: -1 }) as Compose)
      .services.greeter;
    const [, kind, copy] = /^exec node \/app\/dist\/cli\/reference-agent\.js (\S+) "(\S+)"$/.exec(entrypoint[2]!)!;
    return [kind!, copy!.replace('$$(hostname)', 'one')];
  },
  'docs/operations/kubernetes.md': () => {
    const [deployment] = parseAllDocuments(read('deploy/k8s/base/agents-greeter.yaml')).map(
      (document) => document.toJS() as Manifest,
    );
    return deployment!.spec.template.spec.containers[0]!.args.map((word) => word.replace('$(POD_NAME)', 'greeter-one'));
  },
};
const PROGRAM = 'dist/cli/reference-agent.js';

it.each(Object.keys(started))(
  'the command in %s is handled by the agent deployed with it',
  async (page) => {
    expect(read('Dockerfile')).toContain(`"node", "/opt/muster/${PROGRAM}"]`);
    const typed = /^(?:docker compose|kubectl) .*\bmuster (submit greet) --input '(.+)' (--wait) +# (.+)$/m.exec(
      read(page),
    )!;
    const [, submit, input, wait, answer] = typed;
    const args = started[page]!();
    const foreign = await Foreign.open();
    try {
      const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = foreign.settings;
      const environment = { AMQP_URL, REDIS_URL, MUSTER_PREFIX };
      const agent = run(root, [`${root}/${PROGRAM}`, ...args], environment);
      await printed(agent, 'muster: ready');
      const found = await eventually(
        () => foreign.client.agents({ capabilities: ['greet'] }),
        (agents) => agents.length > 0,
        { withinMs: 60_000 },
      );
      expect(found[0]!.agent).toMatchObject({ agent_id: args[1], status: 'active' });
      const words = [...submit!.split(' '), '--input', input!, wait!];
      const program = run(root, [`${root}/bin/muster.cjs`, ...words], environment);
      expect([await program.ended, program.err()]).toEqual([0, expect.any(String)]);
      expect(program.out()).toBe(`${answer}\n`);
      agent.process.kill('SIGTERM');
      expect(await agent.ended).toBe(0);
    } finally {
      await foreign.close();
    }
  },
  240_000,
);
