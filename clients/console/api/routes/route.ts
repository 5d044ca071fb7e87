// The definition of a route of /api: its handler and its schemas. The schemas validate requests and generate the
// OpenAPI document.
import { type Static, type TObject, type TSchema, Type } from 'typebox'
import type { ClusterAccess } from '../cluster/cluster.ts'

export interface Surroundings {
  readonly requestId: number
  /** The states of all callers. */
  clusters(): readonly ClusterAccess[]
}

export interface Definition<P extends TObject, Q extends TObject, B extends TSchema, R extends TSchema> {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  readonly url: string
  /** For the OpenAPI document. */
  readonly summary: string
  /** The permissions that the route needs, as shown in the OpenAPI document and in the error for a denied request. A
   *  placeholder such as `{topic}` is replaced with that field of the path or the body. */
  readonly needs: string
  readonly params?: P
  readonly query?: Q
  readonly body?: B
  /** Null if the response is not JSON. */
  readonly response: R | null
  handle(
    input: Input<P, Q, B>,
    cluster: ClusterAccess,
    around: Surroundings
  ): Promise<R extends TSchema ? Static<R> : unknown>
}

export interface Input<P extends TObject, Q extends TObject, B extends TSchema> {
  readonly params: Static<P>
  readonly query: Static<Q>
  readonly body: Static<B>
}

export interface Route extends Omit<Definition<TObject, TObject, TSchema, TSchema>, 'handle'> {
  handle(
    input: { params: unknown; query: unknown; body: unknown },
    cluster: ClusterAccess,
    around: Surroundings
  ): Promise<unknown>
}

export function route<
  R extends TSchema,
  P extends TObject = TObject,
  Q extends TObject = TObject,
  B extends TSchema = TSchema
>(definition: Definition<P, Q, B, R>): Route {
  return definition as unknown as Route
}

export const Done = Type.Object({ done: Type.Boolean() })

export const Deletion = Type.Object({ internal: Type.Optional(Type.Boolean({ description: 'As --internal' })) })
