// The options of cancel(), in the SDK and the light client.
import { InvalidInput } from '../../../../base/errors/call-errors.js';
import { checkOptions } from '../../../../base/validation/options.js';

export interface CancelOptions {
  /** Descendants are cancelled with or without this option. `false` is refused. */
  readonly tree?: boolean;
}

export function checkCancelOptions(options: CancelOptions): void {
  // Array methods pass an index here, as in tasks.map(cancel).
  if (typeof options !== 'object') return;
  checkOptions('cancel', options, { tree: true });
  if (options.tree === false)
    throw InvalidInput(
      "The option 'tree' of cancel()",
      'descendants are always cancelled; remove it, and submit those that must continue with { detached: true }',
    );
}
