// `muster events`: prints live events until Ctrl-C or --count. With --after it starts with stored events.

import type { Client } from '../../../../app/client/client.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { eventId, isTopicPattern } from '../../../../base/names.js';
import { withoutEventAliases } from '../../../../base/wire/events.js';
import { FeedReader } from '../../../../core/messaging/events/reader.js';
import { feedSelector } from '../../../../modules/views/tree/feed-selector.js';
import { readAs, readCount, readTaskId } from '../../input/option-values.js';
import { type Output, paint } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { withClient } from '../../runtime/connections.js';

type Shown = Readonly<Record<string, unknown>>;
interface Filter {
  readonly pattern: string;
  readonly root: string | undefined;
}

export async function events(output: Output, [word]: Args, options: Options): Promise<void> {
  const filter = { pattern: word ?? '#', root: optional(options, 'root', readTaskId) };
  const given = text(options, 'count');
  const max = given === undefined ? Number.POSITIVE_INFINITY : readCount(given, '--count', 1_000_000_000);
  const after = text(options, 'after');
  return withClient(async (client) => {
    if (after === undefined) await printNew(client, output, filter, max);
    else await printStored(client, output, filter, max, readAs(eventId, after, '--after'));
  });
}

function printNew(client: Client, output: Output, { pattern, root }: Filter, max: number): Promise<void> {
  let printed = 0;
  return new Promise<void>((resolve, reject) => {
    client
      .subscribe(
        pattern,
        (event) => {
          if (printed >= max) return;
          printed += 1;
          output.item(event, () => eventText(event));
          if (printed >= max) resolve();
        },
        { root },
      )
      .then(
        () => output.note(`listening for '${pattern}'${root === undefined ? '' : ` in the tree of ${root}`}`),
        reject,
      );
  });
}

/** Prints stored events after `after`, and then new ones. */
async function printStored(client: Client, output: Output, filter: Filter, max: number, after: string): Promise<void> {
  if (!isTopicPattern(filter.pattern))
    throw InvalidInput('The pattern', "use words joined by dots, '*' for one word, '#' for any number");
  const { ports, emitter } = client.instance;
  const { feed, clock } = ports;
  const newest = await feed.place('now');
  if (newest.after === '0')
    output.note("No events are stored yet: an API process stores them. Next: start one with 'muster api'");
  let printed = 0;
  const show = (event: Shown): boolean => {
    output.item(event, () => eventText(event));
    printed += 1;
    return printed >= max;
  };
  const select = await feedSelector(client.instance, filter);
  const never = new AbortController().signal;
  for await (const news of new FeedReader({ feed, clock, emitter }).follow(await feed.place(after), never)) {
    if (news.kind === 'gap' && show({ event: 'gap', id: news.after, ...news.gap })) return;
    if (news.kind !== 'entries') continue;
    for (const { id, text: json } of await select(news.entries, never))
      if (show({ ...(JSON.parse(json) as Shown), id })) return;
  }
}

function eventText(shown: Shown): string {
  const { event, at, source, ...rest } = withoutEventAliases(shown);
  const fields = Object.entries(rest).map(([name, value]) => {
    const shown = typeof value === 'string' ? value : JSON.stringify(value);
    return `${paint.dim(`${name}=`)}${shown}`;
  });
  // The event 'gap' has neither a time nor a source.
  const when = typeof at === 'string' ? [paint.dim(at.slice(11, 23))] : [];
  const by = typeof source === 'string' ? [paint.dim(`from ${source}`)] : [];
  return [...when, paint.bold(String(event)), ...fields, ...by].join(' ');
}
