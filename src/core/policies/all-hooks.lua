-- The policies' files of hooks (base/redis/hooks.ts). An earlier policy decides first whether a task may start.

-- @include core/policies/breakers/hooks
-- @include core/policies/suspects/hooks
-- @include core/policies/limits/hooks
-- @include core/policies/locks/hooks
-- @include core/policies/releases/hooks
-- @include core/policies/backlog/hooks
-- @include core/policies/budgets/hooks
