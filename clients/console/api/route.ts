// The form of a route of /api: its schemas, from which requests are checked and the OpenAPI document is made, and its
// handler.
import { type Static, type TObject, type TSchema, Type } from 'typebox'
import type { Cluster } from './cluster.ts'

export interface Definition<P extends TObject, Q extends TObject, B extends TSchema, R extends TSchema> {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  readonly url: string
  /** For the OpenAPI document. */
  readonly summary: string
  /** The rights that the brokers demand, for the OpenAPI document and for the message of a denial. `{topic}` stands for
   *  that field of the path or the body. */
  readonly needs: string
  readonly params?: P
  readonly query?: Q
  readonly body?: B
  /** Null for a response that is no JSON. */
  readonly response: R | null
  handle(input: Input<P, Q, B>, cluster: Cluster): Promise<R extends TSchema ? Static<R> : unknown>
}

export interface Input<P extends TObject, Q extends TObject, B extends TSchema> {
  readonly params: Static<P>
  readonly query: Static<Q>
  readonly body: Static<B>
}

export interface Route extends Omit<Definition<TObject, TObject, TSchema, TSchema>, 'handle'> {
  handle(input: { params: unknown; query: unknown; body: unknown }, cluster: Cluster): Promise<unknown>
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

/** Query parameters that may be repeated arrive as a text or as a list. */
export const Texts = Type.Array(Type.String())
