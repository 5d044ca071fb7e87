// A request, together with the permissions that it needs.
import type { Operation, ResourceKind } from '../../../protocol/acls.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'

export type Need = `${Operation | 'ALL'} ${ResourceKind}`

export interface Sample {
  readonly api: Api
  readonly needs: readonly Need[]
  readonly request: (version: number) => object
  readonly versions: readonly number[]
  readonly listeners: Api['listeners']
  /** Another right on the same resource that would also be enough. */
  readonly alternative?: Need
  /** True if a caller without permissions gets no error, and the response just omits the resource. */
  readonly isList?: boolean
}

export function sample<A extends Api>(
  api: A,
  needs: readonly Need[],
  request: RequestDraft<A> | ((version: number) => RequestDraft<A>),
  more: Partial<Sample> = {}
): Sample {
  const [lowest, highest] = api.versions
  const versions = Array.from({ length: highest - lowest + 1 }, (_, index) => lowest + index)
  return {
    api,
    needs,
    versions,
    listeners: api.listeners,
    request: typeof request === 'function' ? request : () => request,
    ...more
  }
}

export const NODE: readonly Need[] = ['CLUSTER_ACTION CLUSTER']
