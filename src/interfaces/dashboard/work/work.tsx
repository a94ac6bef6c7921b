// The Work screen: executions, all tasks or workflows, newest first. The filters are kept in the URL.
import type { Overview } from '../../../modules/views/overview/contract.js';
import { useLoad } from '../load.js';
import { currentTenant, isScoped } from '../scope/scope.js';
import { Totals } from '../totals.js';
import { Executions } from './executions.js';
import { TITLES, WorkTabs } from './tabs.js';
import { Tasks } from './tasks.js';
import { currentView } from './view.js';
import { Workflows } from './workflows.js';
import './work.css';

const LISTS = { executions: Executions, tasks: Tasks, workflows: Workflows };

export function Work() {
  const view = currentView();
  const isOfFleet = !isScoped() && currentTenant() === undefined;
  const overview = useLoad<Overview>(isOfFleet ? '/api/v1/overview' : undefined);
  const Shown = LISTS[view.list];
  return (
    <div class="work">
      <h1>{TITLES[view.list]}</h1>
      {isOfFleet && <Totals overview={overview.data} />}
      <WorkTabs view={view} />
      <Shown view={view} />
    </div>
  );
}
