// The common part of AlterConfigs and IncrementalAlterConfigs. This broker handles some resources itself, and the
// active controller handles all other resources. The results are in the order of the request.

import type { RequestContext } from '../../net/request-context.ts'
import type { Outcome } from './config-changes.ts'

interface Named {
  readonly resourceType: number
  readonly resourceName: string
}

interface Answers {
  readonly responses: (Named & Outcome)[]
}

export interface Alteration<R> {
  readonly resources: readonly R[]
  /** Returns the result for a resource that this broker handles, or null for a resource that the controller handles. */
  readonly settle: (resource: R) => Outcome | null | Promise<Outcome | null>
  readonly decide: (asked: readonly R[]) => Promise<readonly Outcome[]>
  /** Forwards resources to the active controller. If this node is the active controller, `here` is called instead. */
  readonly forward: (asked: R[], here: () => Promise<Answers>) => Promise<{ readonly responses: readonly Outcome[] }>
}

/** Collects the results of this broker and of the controller. */
export async function alter<R extends Named>(
  { resources, settle, decide, forward }: Alteration<R>,
  { listener }: Pick<RequestContext, 'listener'>
): Promise<Answers> {
  const settled = resources.map(settle)
  // Await only if necessary: an await could let a later request's changes reach the controller before this request's
  // changes.
  const here = settled.some(each => each instanceof Promise)
    ? await Promise.all(settled)
    : (settled as (Outcome | null)[])
  const asked = resources.filter((_, index) => here[index] === null)
  if (asked.length === 0) return { responses: inOrder(resources, here, []) }
  const answer = async () => ({ responses: inOrder(asked, [], await decide(asked)) })
  const { responses } = listener === 'controller' ? await answer() : await forward(asked, answer)
  return { responses: inOrder(resources, here, responses) }
}

/** Returns the same result for all resources. */
export function refuseEach({ resources }: { readonly resources: readonly Named[] }, outcome: Outcome) {
  const outcomes = resources.map(() => outcome)
  return { responses: inOrder(resources, [], outcomes) }
}

/** Returns one result for each resource, in the order of the request. */
function inOrder(resources: readonly Named[], here: readonly (Outcome | null)[], decided: readonly Outcome[]) {
  let next = 0
  return resources.map(({ resourceType, resourceName }, index) => {
    const { errorCode, errorMessage } = here[index] ?? decided[next++]!
    return { errorCode, errorMessage, resourceType, resourceName }
  })
}
