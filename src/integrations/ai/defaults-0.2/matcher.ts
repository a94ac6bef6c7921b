// The matcher of defaults 0.2, for conversations without a key. It is frozen, because released programs rely on it.
//
// It guesses whether a call with the messages of a record is that call after an edit, and logs every guess. A guess can
// be wrong: reworded instructions look like those for another customer. exact-matcher.ts replaces it.
import { changedReadings } from '../../../base/time/readings.js';
import { type Steps, servicesOf } from '../../../core/runtime/adapter/index.js';
import { type Digests, isSameRequest, type PromptDigests } from '../identity.js';
import { digestsIn, type PastConversation } from '../past.js';
import type { ModelRequest } from '../protocol.js';
import { CLAIM_MS, type Identity, type Matcher, type Records } from '../records.js';
import type { Series } from '../series.js';
import { instructionsOf } from '../transcript.js';
import { modelStep, positionOf, type Turn } from '../turn.js';
import { type Match, matchOf } from './matching.js';
import { Twins } from './twins.js';

export const guessingMatcher = (steps: Steps, records: Records): Matcher => new GuessingMatcher(steps, records);

class GuessingMatcher implements Matcher {
  readonly #steps: Steps;
  readonly #records: Records;
  /** The first calls that have no answer yet. */
  readonly #unanswered = new Set<PromptDigests>();
  /** By scope and recorded request: the steps that another request has received. */
  readonly #givenAway = new Map<string, string>();
  /** How many calls with other prompts have wanted a record. */
  readonly #claimants = new Map<PastConversation, number>();
  /** Resolves when the code has had time to claim the conversations with tool calls. */
  readonly #claimed = new Map<Series, Promise<unknown>>();
  readonly #twins = new Map<readonly PastConversation[], Twins>();

  constructor(steps: Steps, records: Records) {
    this.#steps = steps;
    this.#records = records;
  }

  async begin(request: ModelRequest, digests: Digests, identity: Identity): Promise<Turn> {
    const steps = this.#steps;
    const series = this.#records.series(identity.name);
    const resumed = this.#resume(series, request, digests);
    if (resumed !== undefined) return resumed;
    const [repeats, copies] = [series.count(digests.all), series.count(digests.request)];
    const prompt: PromptDigests & Digests = { ...digests, repeats, copies, by: steps.capability, name: identity.name };
    for (const other of this.#unanswered)
      if (other.messages === prompt.messages && other.request !== prompt.request)
        other.hasRival = prompt.hasRival = true;
    this.#unanswered.add(prompt);
    return {
      conversation: await this.#find(series, series.nextOrdinal(), request, prompt, identity),
      round: 1,
      prompt,
    };
  }

  onContinued(turn: Turn): void {
    const step = modelStep(positionOf(turn));
    const entry = this.#steps.ended(step);
    const recorded = entry && digestsIn(entry);
    if (recorded !== undefined && !isSameRequest(recorded, turn.prompt)) this.#giveAway(recorded, step);
  }

  onAnswered({ prompt }: Turn): void {
    this.#unanswered.delete(prompt);
  }

  /** The loop that an earlier execution of the calling step began with this prompt. */
  #resume(series: Series, request: ModelRequest, digests: Digests): Turn | undefined {
    const loops = this.#records.earlierLoops(series).filter(({ turn }) => turn.prompt.keyed === undefined);
    const similar = loops.filter(({ turn }) => turn.prompt.messages === digests.messages);
    const same = similar.find(({ turn }) => turn.prompt.all === digests.all);
    const loop =
      same ?? similar.find(({ turn, instructions }) => this.#differsInTime(turn.conversation, instructions, request));
    if (loop === undefined) {
      if (loops.length > 0) this.#warn(loops[0]!.turn.conversation, 'is not');
      return undefined;
    }
    if (loop !== same) this.#warn(loop.turn.conversation, 'is');
    loop.pass = this.#steps.pass()!;
    return { ...loop.turn, prompt: { ...loop.turn.prompt, ...digests } };
  }

  #differsInTime(conversation: string, recorded: string | undefined, { prompt }: ModelRequest): boolean {
    const { at = 0, ms = 0 } = this.#steps.ended(modelStep(conversation)) ?? {};
    const times = { before: at - ms, after: servicesOf(this.#steps.context.client).clock.now() };
    return Boolean(changedReadings(recorded ?? '', instructionsOf(prompt), times)?.length);
  }

  /** See Twins.recognize. */
  #recognize(series: Series, messages: string, { prompt }: ModelRequest): string[] {
    const recorded = series.recorded.get(messages);
    if (recorded === undefined) return [];
    if (!this.#twins.has(recorded)) this.#twins.set(recorded, new Twins(recorded));
    return this.#twins.get(recorded)!.recognize(instructionsOf(prompt));
  }

  #warn(conversation: string, guess: 'is' | 'is not'): void {
    this.#steps.warn(
      `A model call differs from the record of step '${modelStep(conversation)}', and Muster has guessed that it ${guess} the same conversation. Pass a key to ai.model(), or turn on defaults 0.3, which never guess.`,
    );
  }

  async #find(
    series: Series,
    ordinal: number,
    request: ModelRequest,
    prompt: PromptDigests & Digests,
    identity: Identity,
  ): Promise<string> {
    const similar = series.withMessages(prompt.messages);
    const isCopy = ({ digests }: PastConversation): boolean => isSameRequest(digests!, prompt);
    const isSame = ({ digests }: PastConversation): boolean =>
      digests!.request === undefined ? digests!.repeats === prompt.repeats : digests!.copies === prompt.copies;
    const same = similar.find((past) => isCopy(past) && isSame(past));
    if (same !== undefined) return series.claim(same);

    const own = series.unclaimed.get(ordinal);
    if (own !== undefined && own.digests === undefined) return series.claim(own);
    // A copy belongs to another call with this very request.
    const edits = similar.filter((past) => !isCopy(past) && past.digests!.keyed === undefined);
    const withPrompt = (digest: string | undefined) => edits.find(({ digests }) => digests!.all === digest);
    const unedited = withPrompt(prompt.all);
    const isInUse = (past: PastConversation): boolean =>
      !past.followsUndone && (past.callsTools ? Boolean(request.tools?.length) : past.followedBy === 'action');
    const retimed = unedited
      ? undefined
      : edits.find((past) => isInUse(past) && this.#differsInTime(past.name, past.instructions, request));
    if (retimed !== undefined) {
      this.#warn(retimed.name, 'is');
      return series.claim(retimed);
    }
    const recognized = unedited ? [] : this.#recognize(series, prompt.messages, request);
    // The words of an earlier edit are the own words of the first prompt that had them.
    const twins = recognized.length > 1 ? recognized.filter(withPrompt) : recognized;
    const twin = twins.length === 1 ? twins[0] : undefined;
    const edited = unedited ?? withPrompt(twin);
    const mistaken = [prompt.request, prompt.all]
      .map((digest) => this.#givenAway.get(this.#keyOf(digest)))
      .find(Boolean);
    if (mistaken !== undefined && unedited === undefined && prompt.copies === 0) return this.#records.stop(mistaken);

    const [past, match] =
      this.#choose(series, ordinal, edited ? [edited] : edits, request, prompt, twin, identity) ?? [];
    if (past === undefined) return this.#add(series, ordinal, request, prompt);
    if (past !== edited) this.#claimants.set(past, (this.#claimants.get(past) ?? 0) + 1);
    // The order of concurrent calls may have changed, and the record may belong to one that has not been made yet.
    const mayBeClaimed = match === 'stop' || match === 'discard' || (past.digests?.hasRival && !withPrompt(twin));
    // A call with the recorded prompt has the better claim.
    if (mayBeClaimed) await this.#awaitClaim(series, past, past === unedited ? CLAIM_MS / 2 : CLAIM_MS);
    if (!series.unclaimed.has(past.number)) return this.#find(series, ordinal, request, prompt, identity);
    const step = modelStep(past.name);
    // Only their order would tell the edited calls apart, and it is not reliable.
    const isContested = past.digests?.hasRival && past !== edited && this.#claimants.get(past)! > 1;
    const isAnother = twin !== undefined && edited === undefined && match !== 'stop';
    if ((isContested || isAnother) && identity.changedPrompt !== 'reuse') return this.#records.stop(step);
    if (match === 'stop') {
      if (past.hasActed) return this.#records.stop(step);
      // The call may be new, and the recorded one removed, if the code passes everything that follows the record.
      this.#records.verify(step);
      this.#warn(past.name, 'is not');
      return series.add(ordinal);
    }
    series.claim(past);
    if (identity.changedPrompt !== 'reuse') this.#warn(past.name, match === 'discard' ? 'is not' : 'is');
    // Otherwise the call could be an edit of one of the others.
    const others = series.withMessages(prompt.messages).filter(({ number }) => number > past.number);
    if (match === 'verify') this.#records.verify(step, this.#records.isDeterministic ? others : []);
    if (match === 'discard') await this.#steps.discard(step, past.isLast ? undefined : true);
    else if (past.digests !== undefined && identity.changedPrompt !== 'reuse') this.#giveAway(past.digests, step);
    return past.name;
  }

  /** A new call waits for the concurrent calls that have run tools. If one of those stops, it must not have begun. */
  async #add(series: Series, ordinal: number, request: ModelRequest, prompt: PromptDigests): Promise<string> {
    const name = series.add(ordinal);
    const others =
      request.tools?.length && !this.#steps.knows(modelStep(name))
        ? this.#records.inScope().filter((each) => each !== series)
        : [];
    // A recorded loop that has only been renamed would run its tools again.
    for (const other of others)
      for (const past of other.withMessages(prompt.messages!).filter(({ hasActed }) => hasActed)) {
        if (other.unclaimed.has(past.number)) await this.#awaitClaim(other, past, CLAIM_MS);
        if (other.unclaimed.has(past.number)) return this.#records.stop(modelStep(past.name));
      }
    await Promise.all([series, ...others].map((each) => this.#awaitClaims(each)));
    if (this.#records.stopped !== undefined) return this.#records.stopped;
    const [similar] = series.withMessages(prompt.messages!);
    if (similar !== undefined && !this.#steps.knows(modelStep(name))) this.#warn(similar.name, 'is not');
    return name;
  }

  #awaitClaims(series: Series): Promise<unknown> {
    const claimed =
      this.#claimed.get(series) ??
      Promise.all(
        [...series.unclaimed.values()]
          .filter((past) => past.hasActed && !series.hasPassed(past))
          .map((past) => this.#awaitClaim(series, past, 2 * CLAIM_MS)),
      );
    this.#claimed.set(series, claimed);
    return claimed;
  }

  /** The record that a new request may stand for. `edits`: those with its messages. */
  #choose(
    series: Series,
    ordinal: number,
    edits: readonly PastConversation[],
    request: ModelRequest,
    digests: Digests,
    twin: string | undefined,
    { changedPrompt }: Identity,
  ): [PastConversation | undefined, Match] | undefined {
    if (changedPrompt === 'reuse') return [series.unclaimed.get(ordinal) ?? edits[0], 'keep'];
    const { isDeterministic } = this.#records;
    const { hasFailed } = this.#steps;
    const hasCaughtUp = this.#steps.hasCaughtUp();
    const asker = { digests, twin, offersTools: Boolean(request.tools?.length), isDeterministic, hasFailed };
    for (const past of edits) {
      const match = matchOf(past, { ...asker, hasPassed: series.hasPassed(past) || (isDeterministic && hasCaughtUp) });
      if (match !== undefined) return [past, match];
    }
    // Its messages may have been edited.
    const inPlace = series.inPlaceOf(ordinal);
    if (inPlace === undefined || series.hasPassed(inPlace)) return undefined;
    if (isDeterministic && inPlace.followsUndone) return [inPlace, inPlace.hasActed ? 'stop' : 'discard'];
    return inPlace.hasActed || (isDeterministic && !hasCaughtUp) ? [inPlace, 'stop'] : undefined;
  }

  /** If the recorded request is made later, the step was given to the wrong call. */
  #giveAway({ request, all }: PromptDigests, step: string): void {
    this.#givenAway.set(this.#keyOf(request ?? all), step);
  }

  #keyOf(digest: string): string {
    return `${this.#steps.scope()} ${digest}`;
  }

  #awaitClaim({ onClaimed }: Series, past: PastConversation, ms: number): Promise<void> {
    const { clock } = servicesOf(this.#steps.context.client);
    return this.#steps.holding(
      new Promise((resolve) => {
        const cancel = clock.after(ms, () => resolve());
        const notify = (): void => {
          cancel();
          resolve();
        };
        onClaimed.set(past, [...(onClaimed.get(past) ?? []), notify]);
      }),
    );
  }
}
