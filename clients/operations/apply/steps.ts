// The order in which the lists of a file are applied. Each list is planned when the ones before it are done.
import type { NamedAcl } from '../requests/acls.ts'
import type { Remote } from '../requests/remote.ts'
import { type Login, planAcls, planOwnPassword, planUsers } from './access.ts'
import { planBrokers, planVoters } from './nodes.ts'
import type { Plan } from './plan.ts'
import { planTopics } from './topics.ts'
import type { Wanted } from './wanted.ts'

/** A missing list leaves its part of the cluster as it is. An empty one removes the users or ACLs of earlier runs. */
export interface Declared extends Pick<Wanted, 'brokers' | 'voters' | 'topics'> {
  readonly acls: readonly NamedAcl[] | undefined
  readonly logins: readonly Login[] | undefined
}

type Step = (remote: Remote) => Promise<Plan>

export function stepsOf({ acls, logins, brokers, voters, topics }: Declared): Step[] {
  const steps: Step[] = []
  // Permissions come first, so that they are taken away even while a node is missing.
  if (acls) steps.push(remote => planAcls(remote, acls))
  if (logins) steps.push(remote => planUsers(remote, logins))
  if (brokers) steps.push(remote => planBrokers(remote, brokers))
  if (voters) steps.push(remote => planVoters(remote, voters))
  if (topics) steps.push(remote => planTopics(remote, topics, brokers))
  if (logins) steps.push(remote => planOwnPassword(remote, logins))
  return steps
}
