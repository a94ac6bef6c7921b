// The links between the lists of the Work screen.
import { PageCount } from '../components.js';
import { at } from '../router.js';
import { inList, type List, type View } from './filters.js';
import { firstPage } from './results.js';
import { urlOf } from './view.js';

export const TITLES: Readonly<Record<List, string>> = {
  executions: 'Executions',
  tasks: 'All tasks',
  workflows: 'Workflows',
};

/** `view`: undefined on the list of conversations. */
export const WorkTabs = ({ view }: { readonly view?: View }) => (
  <p class="tabs">
    {(Object.keys(TITLES) as List[]).map((list) => (
      <a
        key={list}
        href={urlOf(inList(list, view ?? { list, filters: [] }))}
        aria-current={list === view?.list ? 'page' : undefined}
      >
        {TITLES[list]}
        {list === view?.list && <PageCount of={firstPage.value} />}
      </a>
    ))}
    <a href={at(['conversations'])} aria-current={view === undefined ? 'page' : undefined}>
      Conversations
      {view === undefined && <PageCount of={firstPage.value} />}
    </a>
    <a class="button" href={at(['submit'])}>
      New task…
    </a>
  </p>
);
