// Gives each model call its turn: a first call by the matcher, and a later one by the answer that it continues.

import type { Steps } from '../../core/adapter/index.js';
import { ExactMatcher } from './exact-matcher.js';
import { type Digests, isSameRequest } from './identity.js';
import { callsTools, digestsIn } from './past.js';
import type { ModelRequest } from './protocol.js';
import type { Identity, Records } from './records.js';
import { modelStep, positionOf, type Turn } from './turn.js';

/** Use it after Steps.recorded(). */
export class Conversations {
  readonly #steps: Steps;
  readonly #records: Records;
  readonly #matcher: ExactMatcher;

  constructor(steps: Steps, records: Records) {
    this.#steps = steps;
    this.#records = records;
    this.#matcher = new ExactMatcher(steps, records);
  }

  begin(request: ModelRequest, digests: Digests, identity: Identity): Promise<Turn> {
    return this.#matcher.begin(request, digests, identity);
  }

  /** The turn of a call with the results of the tools that `previous` asked for. `isPast`: none of them has just run. */
  continue(previous: Turn, request: ModelRequest, digests: Digests, isPast: boolean): Turn {
    const records = this.#records;
    const { keyed, uses } = previous.prompt;
    const prompt = keyed === undefined ? digests : { ...digests, keyed, uses };
    const turn = { conversation: previous.conversation, round: previous.round + 1, prompt };
    const step = modelStep(positionOf(turn));
    const entry = this.#steps.ended(step);
    const hasLostTools = entry !== undefined && !request.tools?.length && callsTools(entry);
    if (hasLostTools && !isSameRequest(digestsIn(entry)!, prompt)) records.verify(step);
    // A loop that had ended, and whose stop condition has changed, must not run tools behind the steps that followed.
    if (isPast && records.isDeterministic && !this.#steps.knows(step)) records.verify(modelStep(positionOf(previous)));
    return turn;
  }
}
