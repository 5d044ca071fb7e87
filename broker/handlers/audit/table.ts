// The rules of all APIs whose changes are logged. test/broker/audit/table.test.ts lists the other APIs, with the reason.

import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { attemptsIn } from '../calls/dispatch.ts'
import { FOR_CLUSTER } from './cluster.ts'
import { FOR_GROUPS } from './groups.ts'
import { type Rule, rule } from './rule.ts'
import { FOR_SECURITY } from './security.ts'
import { FOR_SETTINGS } from './settings.ts'
import { FOR_TOPICS } from './topics.ts'
import { FOR_TRANSACTIONS } from './transactions.ts'

export const RULES: readonly Rule[] = [
  ...FOR_TOPICS,
  ...FOR_SETTINGS,
  ...FOR_SECURITY,
  ...FOR_GROUPS,
  ...FOR_TRANSACTIONS,
  ...FOR_CLUSTER,
  rule(describeCluster, (request, _context, services) => response => attemptsIn(request, response, services))
]
