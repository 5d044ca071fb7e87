// The decisions about a replica's files, for every combination of facts. Each action has the exact condition under which
// it is taken, stated independently of the order in which the code asks.
import { test } from 'tap'
import {
  actionAfterDeletion,
  actionFor,
  type ReplicaAction,
  type ReplicaFacts,
  type Step
} from '../../../broker/partitions/replica-actions.ts'

function combinationsOf<Name extends string>(...names: Name[]): Record<Name, boolean>[] {
  return Array.from({ length: 2 ** names.length }, (_, bits) => {
    const entries = names.map((name, index) => [name, (bits & (1 << index)) !== 0])
    return Object.fromEntries(entries)
  })
}

const STEPS: readonly Step[] = ['await-closing', 'release-name', 'check-topic-id', 'open']
const ALL_FACTS: readonly ReplicaFacts[] = combinationsOf(
  'isCaughtUp',
  'hasEntered',
  'isClosing',
  'isOpeningForbidden',
  'isOpen',
  'isRefused',
  'isBlocked',
  'isReplaceable'
).flatMap(flags => (['here', 'elsewhere', 'unknown'] as const).map(assignment => ({ ...flags, assignment })))

const isStep = (action: ReplicaAction): action is Step => STEPS.includes(action as Step)

/** All actions for a metadata change during which the facts stay the same. */
function actionsFor(facts: ReplicaFacts, previous: Step | null = null): ReplicaAction[] {
  const action = actionFor(facts, previous)
  return isStep(action) ? [action, ...actionsFor(facts, action)] : [action]
}

const stays = (facts: ReplicaFacts): boolean => facts.assignment === 'here' && !facts.isOpeningForbidden
const leaves = (facts: ReplicaFacts): boolean => facts.assignment === 'elsewhere' && !facts.isOpeningForbidden

const CONDITIONS: Record<Exclude<ReplicaAction, 'none'>, (facts: ReplicaFacts) => boolean> = {
  'await-closing': facts => facts.isClosing,
  'check-topic-id': facts => stays(facts) && !facts.isCaughtUp,
  open: facts => stays(facts) && !facts.isOpen,
  replace: facts => stays(facts) && facts.hasEntered && facts.isReplaceable,
  'assign-role': facts => stays(facts) && facts.isOpen && !(facts.hasEntered && facts.isReplaceable),
  'release-name': facts => leaves(facts) && facts.isBlocked,
  'postpone-removal': facts => leaves(facts) && !facts.isCaughtUp && (facts.isOpen || facts.isRefused),
  'set-aside': facts => leaves(facts) && facts.isCaughtUp && facts.isRefused && !facts.isOpen,
  delete: facts => leaves(facts) && facts.isCaughtUp && facts.isOpen
}

for (const [action, condition] of Object.entries(CONDITIONS)) {
  test(`the action ${action} is taken exactly under its condition`, async t => {
    const wrong = ALL_FACTS.filter(facts => actionsFor(facts).includes(action as ReplicaAction) !== condition(facts))
    t.strictSame(wrong, [])
    t.ok(ALL_FACTS.some(condition))
  })
}

test('however the facts change during a step, no step is repeated, and an opening never becomes a removal', async t => {
  const after = (step: Step): ReplicaAction[] => [...new Set(ALL_FACTS.map(facts => actionFor(facts, step)))].sort()
  t.notOk(after('await-closing').includes('await-closing'))
  t.strictSame(after('release-name'), ['delete', 'none', 'postpone-removal', 'set-aside'])
  t.strictSame(after('check-topic-id'), ['assign-role', 'open', 'replace'])
  t.strictSame(after('open'), ['assign-role', 'none', 'replace'])
})

test('a log that has just been opened is treated like one that was open', async t => {
  const opened = ALL_FACTS.filter(facts => stays(facts) && facts.isOpen)
  t.strictSame(
    opened.filter(facts => actionFor(facts, 'open') !== actionsFor(facts).at(-1)),
    []
  )
})

test('a deletion spares directories that may belong to a newer topic, and a soft delete erases nothing', async t => {
  for (const facts of combinationsOf('isSoftDeleted', 'isUndeleted', 'isCaughtUp', 'wasOpen', 'isUnusable')) {
    const { isSoftDeleted, isUndeleted, isCaughtUp, wasOpen, isUnusable } = facts
    const action = actionAfterDeletion(facts)
    t.equal(action === 'delete', !isSoftDeleted && (wasOpen || isUnusable), JSON.stringify(facts))
    t.equal(action === 'set-aside', isSoftDeleted && isUnusable && isCaughtUp && !isUndeleted, JSON.stringify(facts))
  }
})
