// The Work screen: executions, all tasks or workflows, newest first. The filters are kept in the URL.
import { Executions } from './executions.js';
import { TITLES, WorkTabs } from './tabs.js';
import { Tasks } from './tasks.js';
import { currentView } from './view.js';
import { Workflows } from './workflows.js';
import './work.css';

const LISTS = { executions: Executions, tasks: Tasks, workflows: Workflows };

export function Work() {
  const view = currentView();
  const Shown = LISTS[view.list];
  return (
    <div class="work">
      <h1>{TITLES[view.list]}</h1>
      <WorkTabs view={view} />
      <Shown view={view} />
    </div>
  );
}
