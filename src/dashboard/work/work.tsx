// The Work screen: executions, all tasks or workflows, newest first. The filters are kept in the URL.
import { at } from '../router.js';
import { Executions } from './executions.js';
import { inList, type List } from './filters.js';
import { Tasks } from './tasks.js';
import { currentView, urlOf } from './view.js';
import { Workflows } from './workflows.js';
import './work.css';

const LISTS = {
  executions: { title: 'Executions', show: Executions },
  tasks: { title: 'All tasks', show: Tasks },
  workflows: { title: 'Workflows', show: Workflows },
};

export function Work() {
  const view = currentView();
  const { title, show: Shown } = LISTS[view.list];
  return (
    <div class="work">
      <h1>{title}</h1>
      <p class="tabs">
        {Object.entries(LISTS).map(([list, each]) => (
          <a key={list} href={urlOf(inList(list as List, view))} aria-current={list === view.list ? 'page' : undefined}>
            {each.title}
          </a>
        ))}
        <a class="button" href={at(['submit'])}>
          New task…
        </a>
      </p>
      <Shown view={view} />
    </div>
  );
}
