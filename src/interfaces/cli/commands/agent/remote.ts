// `muster agent remote URL --as NAME`: offers a remote A2A agent as a capability, until Ctrl-C.

import { agent } from '../../../../app/agent/define.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { randomName } from '../../../../base/time/clock.js';
import { AgentReplaced } from '../../../../core/registry/errors.js';
import { codeOf, REFUSED } from '../../../../integrations/a2a/errors.js';
import { remote } from '../../../../integrations/a2a/remote.js';
import { readName } from '../../input/option-values.js';
import { readAmounts } from '../../input/task-options.js';
import { type Output, paint } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitCodeAfterStop, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { startWhenReachable } from '../../runtime/retry-while-unreachable.js';

export async function agentRemote(output: Output, [url]: Args, options: Options): Promise<number> {
  output.belongsToLog();
  const as = readName(text(options, 'as') ?? '', '--as');
  // Copies of the command must not replace each other.
  const id = readName(text(options, 'id') ?? `${as.slice(0, 50)}-${randomName(6).toLowerCase()}`, '--id');
  const prices = (options.price as string[] | undefined) ?? [];
  const price = prices.length === 0 ? undefined : readAmounts(prices, '--price');
  liveConfig();
  const description = text(options, 'description');
  const offers = await remote(url ?? '', { as, token_env: text(options, 'tokenEnv'), price, description }).catch(
    (error) => {
      throw codeOf(error) === REFUSED ? InvalidInput('The URL or token', errorMessage(error)) : error;
    },
  );
  const bridge = agent(id, offers);
  const interruption = listenForInterrupt();
  const running = await startWhenReachable(output, interruption, () => bridge.start({ signals: false }));
  output.result({ agent: id, capability: as }, () => `${paint.bold(id)} offers ${as}${output.stopHint}`);
  if ((await Promise.race([untilInterrupted(interruption), running.ended])) === 'replaced') throw AgentReplaced(id);
  await running.stop();
  return exitCodeAfterStop(interruption);
}
