/** Entry point of a sample agent process: `node dist/cli/reference-agent.js code-review [agent id]`. */
import { deployableAgents } from '../../samples/reference/agents.js';
import { startReferenceAgent } from '../../samples/reference/start.js';
import { runProcess, writeLine } from './runtime/run-process.js';

const id = process.argv[2] ?? '';
const copy = process.argv[3] ?? id;
const agent = deployableAgents.get(id);

if (agent === undefined) {
  const known = [...deployableAgents.keys()].join(', ');
  writeLine(`There is no sample agent '${id}', so nothing was started. Next: use one of ${known}.`);
  process.exitCode = 2;
} else {
  void runProcess(async () => {
    const running = await startReferenceAgent(agent, copy, { signals: false }, writeLine);
    await agent.resume({ client: running }, writeLine);
    return {
      async stop() {
        await running.stop();
        await agent.cleanUp();
      },
    };
  });
}
