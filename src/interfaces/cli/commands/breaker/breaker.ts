// `muster breaker list|show|open|close`: inspects the fleet's circuit breakers, and opens or closes them manually.

import { describeError } from '../../../../base/errors/describe.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { breakerName } from '../../../../core/policies/breakers/contract.js';
import { BreakerNotFound } from '../../../../core/policies/breakers/errors.js';
import { closeBreaker as close, scopeOf, toBreaker } from '../../../../core/policies/breakers/manage.js';
import type { BreakerChange, BreakerState } from '../../../../core/policies/breakers/redis-store.js';
import { triedIn } from '../../../../core/policies/breakers/rules.js';
import { closeBreaker, openBreaker } from '../../../operations/breakers.js';
import { perform } from '../../../operations/operation.js';
import { readAs } from '../../input/option-values.js';
import { type Output, painted, pairs, table } from '../../output/output.js';
import type { Args, Command, Options } from '../../program/command.js';
import { readGiven } from '../../program/operation-input.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient, withStores } from '../../runtime/connections.js';

export async function breakerList(output: Output, _: Args, options: Options): Promise<void> {
  return withStores(async ({ breakers }) => {
    const all = await breakers.list();
    const shown = options.all === true ? all : all.filter(({ state }) => state?.state !== 'closed');
    output.result(shown.map(toBreaker), () => {
      if (shown.length > 0) return listText(shown);
      return all.length === 0
        ? 'All breakers are closed.'
        : `All breakers are closed. ${all.length} were open within the last day: --all shows them.`;
    });
  });
}

function listText(shown: readonly BreakerChange[]): string[] {
  const rows = shown.map(({ name, now, state }) => [
    name,
    painted(state!.state),
    formatDuration(Math.max(0, now - state!.since)),
    state!.state === 'closed' ? '-' : nextOf(state!, now),
    String(state!.trips),
    causeOf(state!),
  ]);
  return table(['breaker', 'state', 'since', 'next probe', 'trips', 'reason'], rows);
}

function nextOf(state: BreakerState, now: number): string {
  if (state.probe !== undefined) return `${state.probe.holder} is probing`;
  const inMs = triedIn(state, now);
  if (inMs === undefined) return "'muster breaker close'";
  return inMs === 0 ? 'due' : `in ${formatDuration(inMs)}`;
}

function causeOf({ reason, error, by }: BreakerState): string {
  if (reason !== undefined) return `${by}: ${reason}`;
  return error === undefined ? '' : describeError(error).replace(/\s+/g, ' ').slice(0, 100);
}

export async function breakerShow(output: Output, [word]: Args): Promise<void> {
  const name = readAs(breakerName, word ?? '', 'The breaker');
  return withStores(async ({ breakers }) => {
    const found = (await breakers.list()).find((breaker) => breaker.name === name);
    if (found?.state === undefined) throw BreakerNotFound(name);
    const { state, now } = found;
    const { windowMs, volume, percent, openMs, maxOpenMs } = state.rules;
    output.result(toBreaker(found), () =>
      pairs([
        ['breaker', name],
        ['scope', scopeOf(name)],
        ['state', `${painted(state.state)} for ${formatDuration(Math.max(0, now - state.since))}`],
        ['next probe', state.state === 'closed' ? undefined : nextOf(state, now)],
        ['opened', `${state.trips} in a row`],
        ['by', state.by],
        ['reason', state.reason],
        ['last error', state.error === undefined ? undefined : describeError(state.error)],
        ['opens at', `${percent} % failures of at least ${volume} calls in ${formatDuration(windowMs)}`],
        [
          'stays open',
          `${formatDuration(openMs)}, doubling with each consecutive trip up to ${formatDuration(maxOpenMs)}`,
        ],
      ]),
    );
  });
}

export const breakerOpen = performs(openBreaker, ({ output, answer, given: { breaker, for_seconds: seconds } }) => {
  const until =
    seconds === undefined ? `until 'muster breaker close ${breaker}'` : `for ${formatDuration(seconds * 1000)}`;
  output.result(answer, () => `'${breaker}' is open ${until}: calls are blocked`);
});

export async function breakerClose(output: Output, _: Args, __: Options, command: Command): Promise<void> {
  const given = readGiven(command, closeBreaker);
  const { breaker: name, reason } = given;
  return withClient(async (client) => {
    const caller = cliCaller(client);
    const answer = await perform(closeBreaker, caller, given, () =>
      close(client.instance, name, { by: caller.actor, reason }),
    );
    if (answer.changed === undefined) output.note(`'${name}' was already closed.`);
    output.result(toBreaker(answer), () => `'${name}' is closed: calls are allowed again`);
  });
}
