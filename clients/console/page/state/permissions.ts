// What the user may do. A page shows a button only if the user has the permissions for its action.
import { useContext } from 'preact/hooks'
import type { Operation } from '../../../../protocol/acls.ts'
import type { Permissions } from '../../contract/security.ts'
import { useList } from './api.ts'
import { CallerContext } from './session.ts'

const REFRESH_MS = 15_000

/** Each function returns false until the permissions are known. */
export interface May {
  readonly isKnown: boolean
  cluster(operation: Operation): boolean
  someTopic(operation: Operation): boolean
  topic(name: string, operation: Operation): boolean
  group(name: string, operation: Operation): boolean
}

const always = (): boolean => true
const EVERYTHING: May = { isKnown: true, cluster: always, someTopic: always, topic: always, group: always }

export function usePermissions(topics: readonly string[] = [], groups: readonly string[] = []): May {
  const query = new URLSearchParams([...topics.map(each => ['topic', each]), ...groups.map(each => ['group', each])])
  const { data } = useList<Permissions>(`rights?${query}`, REFRESH_MS)
  if (useContext(CallerContext) === null) return EVERYTHING
  const among = (list: Permissions['topics'] | undefined) => (name: string, operation: Operation) =>
    list?.some(each => each.name === name && each.operations.includes(operation)) ?? false
  return {
    isKnown: data !== null,
    cluster: operation => data?.cluster.includes(operation) ?? false,
    someTopic: operation => data?.someTopic.includes(operation) ?? false,
    topic: among(data?.topics),
    group: among(data?.groups)
  }
}
