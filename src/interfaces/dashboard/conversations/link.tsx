// The link from an execution to its conversation.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../api.js';
import { at } from '../router.js';
import { pathOf } from './read.js';

/** Shown only if the conversation can be read: it may be deleted, and any task may have a label of that name. */
export function ConversationLink({ id }: { readonly id: string }) {
  const [found, setFound] = useState<string | undefined>(undefined);
  useEffect(() => {
    get(pathOf(id, { before: '1' })).then(
      () => setFound(id),
      () => setFound(undefined),
    );
  }, [id]);
  return found === id ? (
    <a class="button" href={at(['conversations', id])}>
      Open the conversation
    </a>
  ) : null;
}
