// Makes a failing plan as short as it can be while it still breaks the same promise.
import { shrink } from '../../../../clients/simulate/faults/shrink.ts'
import type { Plan, Step } from './plan.ts'

const MOST_TRIES = 150
/** A plan cannot do without these fields. */
const REQUIRED = new Set(['topic', 'topics', 'everyMs', 'of', 'option', 'value'])

export async function shrinkPlan(failing: Plan, fails: (plan: Plan) => Promise<boolean>): Promise<Plan> {
  let plan = failing
  const attempt = async (shorter: Plan): Promise<void> => {
    if (await fails(shorter)) plan = shorter
  }
  const shrinkSteps = async (): Promise<void> => {
    const { faults } = await shrink(plan.steps, steps => fails({ ...plan, steps }), MOST_TRIES)
    plan = { ...plan, steps: faults }
  }
  if (plan.brokers > 1) await attempt({ ...plan, brokers: 1 })
  if (plan.isBeforeKip890) await attempt({ ...plan, isBeforeKip890: false })
  await shrinkSteps()
  const optional = [['quotas'], ['maxMessageBytes'], ['hasSingleReplicas']]
  const paths = [...optional, ...pathsIn(plan.services, ['services']), ...pathsIn(plan.settings, ['settings'])]
  for (const path of paths) {
    const shorter = withoutPath(plan, path) as Plan
    if (shorter !== plan) await attempt(shorter)
  }
  if (plan.partitions > 1) await attempt({ ...plan, partitions: 1 })
  await shrinkSteps()
  await attempt({ ...plan, steps: withJoinedWaits(plan.steps) })
  return plan
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Each field comes before those inside it. */
function* pathsIn(object: object, path: readonly string[]): Generator<string[]> {
  for (const [name, value] of Object.entries(object)) {
    if (REQUIRED.has(name)) continue
    yield [...path, name]
    if (isObject(value)) yield* pathsIn(value, [...path, name])
  }
}

/** Returns the same object if it lacks the path. */
function withoutPath(object: unknown, [name, ...rest]: readonly string[]): unknown {
  if (!isObject(object) || !(name! in object)) return object
  const { [name!]: inner, ...others } = object
  if (rest.length === 0) return others
  const shorter = withoutPath(inner, rest)
  return shorter === inner ? object : { ...object, [name!]: shorter }
}

function withJoinedWaits(steps: readonly Step[]): Step[] {
  const joined: Step[] = []
  for (const step of steps) {
    const last = joined.at(-1)
    if (step.do === 'wait' && last?.do === 'wait') joined[joined.length - 1] = { do: 'wait', ms: last.ms + step.ms }
    else joined.push(step)
  }
  return joined
}
