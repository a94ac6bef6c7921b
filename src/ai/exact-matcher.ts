// Finds the record of a conversation without guessing.
//
// Invariant: a conversation is a step. Its identity is its key, or else its exact first request. A conversation without
// a record is held while a recorded one has not been reached, since it could be that one after an edit.
// clients/python/src/muster/pydantic_ai/_exact.py has the same rule.
import { clip } from '../base/clip.js';
import { InvalidInput } from '../base/errors/errors.js';
import { digestOf } from '../base/json/digest.js';
import { show } from '../base/names.js';
import { PromptChanged } from '../features/models/errors.js';
import { requestDifference } from './difference.js';
import { conversationId, type Digests, isSameRequest, keyDigest, type PromptDigests } from './identity.js';
import { digestsIn, messagesIn, type PastConversation } from './past.js';
import type { ModelRequest } from './protocol.js';
import { CLAIM_MS, type Identity, type Matcher, type Records } from './records.js';
import type { Series } from './series.js';
import type { Steps } from './steps.js';
import { hasOtherSubject } from './subject.js';
import { newMessages, type ShownMessage } from './transcript.js';
import { modelStep, positionOf, type Turn } from './turn.js';

/** The first call of a conversation. */
interface Call {
  readonly series: Series;
  readonly request: ModelRequest;
  readonly prompt: PromptDigests;
  /** See Turn.identity. */
  readonly identity: string;
  /** The code declares that the call is the recorded one at its position. */
  readonly reuses: boolean;
  readonly key: string | undefined;
}

const MAX_LABEL = 80;
const POLL_MS = 20;
const REORDERED = "the order of the conversations has changed, so 'reuse' gave this record to another one";
const OTHER_SUBJECT = "'reuse' does not apply, because the new conversation seems to have another subject";

export class ExactMatcher implements Matcher {
  readonly #steps: Steps;
  readonly #records: Records;
  /** By series and key, or else request: the conversation that has used it last. */
  readonly #latest = new Map<string, string>();
  /** By series and recorded prompt: the conversations that another prompt has taken by their position. */
  readonly #reused = new Map<string, string>();

  constructor(steps: Steps, records: Records) {
    this.#steps = steps;
    this.#records = records;
  }

  async begin(request: ModelRequest, digests: Digests, { key, name, changedPrompt }: Identity): Promise<Turn> {
    const steps = this.#steps;
    const series = this.#records.series(name);
    const count = (digest: string): number => series.count(digest, steps.pass());
    const keyed = keyDigest(key);
    const prompt: PromptDigests = {
      ...digests,
      repeats: count(digests.all),
      copies: count(digests.request),
      by: steps.capability,
      name,
      ...(keyed !== undefined && { keyed, label: clip(key!, MAX_LABEL), uses: count(keyed) }),
    };
    const own = series.prefix + (keyed ?? digests.request);
    // Only their order would tell such conversations apart. The code may repeat a prompt, or try again after an error.
    if (
      keyed !== undefined &&
      count(`${keyed} ${digests.all}`) === 0 &&
      prompt.uses! > 0 &&
      !this.#hasFailed(this.#latest.get(own))
    )
      return steps.abort(
        InvalidInput(
          `The key ${show(key)}`,
          'another conversation has the same key. Call ai.model() for each conversation, with a key that names its subject, such as the customer',
        ),
      );
    // Their tools may act on different subjects, which the request does not show.
    if (keyed === undefined && prompt.copies! > 0 && request.tools?.length && !this.#hasFailed(this.#latest.get(own)))
      return steps.abort(
        InvalidInput(
          'The conversation',
          'another one with tools began with the same request. Call ai.model() for each conversation, with a key that names its subject, such as the customer',
        ),
      );
    const identity = digestOf([steps.capability, series.prefix, conversationId(prompt)]);
    const call = { series, request, prompt, identity, key, reuses: changedPrompt === 'reuse' };
    const conversation = this.#resume(call) ?? (await this.#find(call));
    this.#latest.set(own, conversation);
    return { conversation, round: 1, prompt, identity };
  }

  #hasFailed(conversation: string | undefined, round = 1): boolean {
    const entry =
      conversation === undefined ? undefined : this.#steps.ended(modelStep(positionOf({ conversation, round })));
    return entry !== undefined && (entry.error !== undefined || this.#hasFailed(conversation, round + 1));
  }

  /** The conversation that an earlier execution of the calling step began in this attempt. */
  #resume({ series, prompt, reuses }: Call): string | undefined {
    const loops = this.#records.earlierLoops(series);
    const loop =
      loops.find(({ turn }) => conversationId(turn.prompt) === conversationId(prompt)) ??
      loops.find(({ turn }) => reuses && !haveKeys(turn.prompt, prompt));
    if (loop !== undefined) loop.pass = this.#steps.pass()!;
    return loop?.turn.conversation;
  }

  async #find(call: Call): Promise<string> {
    const { series, prompt, reuses } = call;
    const ordinal = series.nextOrdinal();
    const own = series.withId(prompt);
    for (const superseded of own.slice(0, -1)) series.claim(superseded);
    const past = own.at(-1) ?? this.#withOtherIdentity(call, ordinal);
    const isOwn = own.length > 0 || past?.digests?.all === prompt.all;
    const taken = isOwn ? undefined : this.#reused.get(series.prefix + prompt.all);
    if (taken !== undefined) return this.#hold(modelStep(taken), REORDERED);
    if (past === undefined) return this.#add(call, ordinal);
    if (reuses && !isOwn && past.digests) {
      const step = modelStep(past.name);
      if (past.isAnswered && !past.followsUndone && this.#hasOtherSubject(call, past))
        return this.#hold(step, `${this.#difference(step, call)}. ${OTHER_SUBJECT}`);
      this.#reused.set(series.prefix + past.digests.all, past.name);
      // The conversation that owns the record may still follow.
      this.#records.verify(step);
    }
    series.claim(past);
    if (reuses || !past.followsUndone || (past.digests ?? prompt).all === prompt.all) return past.name;
    // Its answer rests on a result that has been undone.
    if (past.hasActed) return this.#records.stop(modelStep(past.name));
    await this.#steps.discard(modelStep(past.name), past.isLast ? undefined : true);
    return past.name;
  }

  #hasOtherSubject({ series, request, key = '' }: Call, past: PastConversation): boolean {
    const textOf = ({ name, instructions = '' }: PastConversation): string =>
      `${instructions}\n${joined(messagesIn(this.#steps.ended(modelStep(name))))}`;
    const others = [...series.recorded.values()].flat().filter((each) => each !== past && each.isAnswered);
    return hasOtherSubject(joined(newMessages(request.prompt, true)), key, textOf(past), others.map(textOf));
  }

  #withOtherIdentity({ series, prompt, reuses }: Call, ordinal: number): PastConversation | undefined {
    // The call has gained its key, or a rollback has removed it.
    const same = series
      .withMessages(prompt.messages!)
      .find(
        ({ digests }) =>
          !haveKeys(digests!, prompt) &&
          isSameRequest(digests!, prompt) &&
          (digests!.copies ?? digests!.repeats) === prompt.copies,
      );
    const inPlace = series.unclaimed.get(ordinal);
    // A call that the budget has refused has neither an identity nor an answer.
    if (same !== undefined || inPlace?.digests === undefined) return same ?? inPlace;
    const isReplaced = inPlace.followsUndone && !inPlace.hasActed && inPlace.digests.all !== prompt.all;
    return isReplaced || (reuses && !haveKeys(inPlace.digests, prompt)) ? inPlace : undefined;
  }

  async #add(call: Call, ordinal: number): Promise<string> {
    const name = call.series.add(ordinal);
    const [unreached] = await this.#awaitRecords(call);
    if (unreached === undefined) return this.#records.stopped ?? name;
    const step = modelStep(unreached);
    return this.#hold(step, this.#difference(step, call));
  }

  #hold(step: string, difference: string): Promise<never> {
    const followsUndone = this.#steps.progress().mayBeOutdated(step);
    return this.#records.stop(step, PromptChanged(step, followsUndone, difference, { details: { step, difference } }));
  }

  /** Resolves to the conversations that are still unreached when the other branches of the code have stalled. */
  async #awaitRecords(call: Call): Promise<string[]> {
    const steps = this.#steps;
    const { signal, client } = steps.context;
    let unreached = this.#unreached(call);
    const poll = async (): Promise<void> => {
      for (let stalledMs = 0; unreached.length > 0 && stalledMs < CLAIM_MS; stalledMs += POLL_MS) {
        const reached = steps.reached();
        await new Promise<void>((resolve) => client.instance.ports.clock.after(POLL_MS, resolve));
        signal.throwIfAborted();
        if (steps.reached() !== reached) stalledMs = 0;
        unreached = this.#unreached(call);
      }
    };
    if (unreached.length > 0) await steps.holding(poll());
    return unreached;
  }

  /** Those of the call's own series come first. */
  #unreached({ series: own, prompt, identity }: Call): string[] {
    const names = [...new Set([own, ...this.#records.inScope()])].flatMap((series) => [
      ...[...series.unclaimed.values()].flatMap((past) => (this.#maySkip(series, past, prompt) ? [] : past.name)),
      ...this.#records
        .earlierLoops(series)
        .flatMap(({ turn, callsTools }) => (callsTools && !haveKeys(turn.prompt, prompt) ? turn.conversation : [])),
    ]);
    if (names.length === 0) return names;
    // A call that has started beside a conversation is no edit of it, and the replay may be waiting for its end.
    const { starts } = this.#steps.progress();
    const start = [...starts.values()].findLast((each) => each.identity === identity);
    return names.filter((name) => {
      const other = starts.get(modelStep(name));
      return !start || !other || (other.number > start.number && other.target !== start.target);
    });
  }

  /** The retry of a handler or a step may omit finished work, if the new conversation cannot repeat its tools. */
  #maySkip(series: Series, past: PastConversation, prompt: PromptDigests): boolean {
    if (!past.isAnswered || (past.followsUndone && !past.hasActed)) return true;
    if (this.#records.isDeterministic) return false;
    const isPassed = past.number < series.furthest;
    if (!isPassed && !this.#steps.hasFailed && this.#steps.pass() === undefined) return false;
    if (haveKeys(past.digests!, prompt)) return !past.isInterrupted;
    return !past.callsTools && (isPassed || !past.precedesApproval);
  }

  #difference(step: string, { request, prompt }: Call): string {
    const entry = this.#steps.ended(step)!;
    const recorded = digestsIn(entry)!;
    if (recorded.name !== prompt.name) return 'the names of their models differ';
    if (haveKeys(recorded, prompt))
      return `its key is ${show(recorded.label)}, and the new conversation has ${show(prompt.label)}`;
    return requestDifference(entry, request.prompt, prompt) ?? 'their order differs';
  }
}

const joined = (messages: readonly ShownMessage[]): string => messages.map(({ text }) => text).join('\n');

/** Nothing but their keys can make two such conversations the same. */
const haveKeys = (a: PromptDigests, b: PromptDigests): boolean => a.keyed !== undefined && b.keyed !== undefined;
