// The history of an execution: the lines of `muster history`, and what is still open.
import type { History as Told } from '../../../modules/views/history/contract.js';
import { openText, totalText } from '../../../modules/views/history/text.js';
import { ErrorMessage, formatTime } from '../components.js';
import { useLoad } from '../load.js';
import { at } from '../router.js';
import { saved } from '../saved.js';

export function History({ root }: { readonly root: string }) {
  const { data, problem } = useLoad<Told>(`/api/v1/history?id=${encodeURIComponent(saved?.run ?? root)}`);
  const link = (id: string, name: string) => <a href={at(['runs', id], { view: 'history' })}>{name}</a>;
  return (
    <div class="explorer">
      <div class="explorer-tools">
        {problem !== undefined ? <ErrorMessage>{problem.message}</ErrorMessage> : data ? totalText(data) : 'Loading…'}
      </div>
      {data !== undefined && (
        <section class="history" aria-label="History">
          <ol>
            {data.events.map(({ at: time, kind, tasks, name, text, by }, i) => (
              <li key={i} data-kind={by === undefined ? kind : 'act'}>
                <time dateTime={time}>{formatTime(time)}</time>
                {link(tasks.length === 1 ? tasks[0]! : root, name)}
                <span>{text}</span>
              </li>
            ))}
          </ol>
          {data.truncated && <p class="soft">Some tasks or events are omitted.</p>}
          <h2>{openText(data)}</h2>
          {data.open.map(({ id, plain }) => (
            <p key={id}>
              {link(id, id)}: {plain}
            </p>
          ))}
        </section>
      )}
    </div>
  );
}
