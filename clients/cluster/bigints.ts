// protocol/ decodes an int64 as a number, and rejects values beyond 2^53. Other brokers and clients use the whole range
// for some fields: random producer ids, timestamps in nanoseconds, and "no limit".
import { type Api, Field, type Fields, message } from '../../protocol/schema.ts'

type Widened<T, Name> = T extends Buffer
  ? T
  : T extends object
    ? { [K in keyof T]: K extends Name ? bigint : Widened<T[K], Name> }
    : T

type WidenedFields<F extends Fields, Name> = {
  [K in keyof F]: K extends Name ? Field<bigint> : Field<Widened<F[K]['decoded'], Name>, Widened<F[K]['draft'], Name>>
}

/** The same API, with a bigint in each field of this name. */
export function withBigint<Q extends Fields, S extends Fields, Name extends string>(
  api: Api<Q, S>,
  name: Name
): Api<WidenedFields<Q, Name>, WidenedFields<S, Name>> {
  const widenAll = (fields: Fields): Fields =>
    Object.fromEntries(Object.entries(fields).map(([key, field]) => [key, widen(field, key === name)]))
  const widen = ({ shape }: Field, isNamed: boolean): Field => {
    if (isNamed) return new Field({ ...shape, kind: 'hash64', fallback: BigInt(shape.fallback as number) })
    const { element, fields } = shape
    return new Field({ ...shape, element: element && widen(element, false), fields: fields && widenAll(fields) })
  }
  return {
    ...api,
    request: message({ ...api.request, fields: widenAll(api.request.fields) as WidenedFields<Q, Name> }),
    response: message({ ...api.response, fields: widenAll(api.response.fields) as WidenedFields<S, Name> })
  }
}
