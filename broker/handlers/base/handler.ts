// Defines what a handler is: an API, the permissions that it needs, and a function that takes a request and returns a
// response or a promise of one. Handlers never use sockets or buffers. Requests of one connection begin in the order of
// their arrival, and their responses are sent in the same order (net/connection.ts).
import type { Api, RequestOf } from '../../../protocol/schema.ts'
import { Check, type Guard, type Guarded } from './check.ts'
import type { Services } from './services.ts'

export interface Handler<A extends Api = Api, Key extends string = string> extends Guarded<A, Key> {
  /** With an authorizer, the guard runs in place of `handle`. Null if every request goes straight to `handle`. */
  readonly guard: Guard<A, NoInfer<Key>> | null
  /** Whether the response may be large. A connection works on only one request with a large response at a time. */
  readonly isBulky: boolean
  /** Whether another broker has sent this request. A large response to a broker must not wait for clients that do not
   *  read their responses. */
  isOfBroker(request: RequestOf<A>, services: Services): boolean
  /** Whether only the active controller can respond (KIP-590). 'whole' means that the request is forwarded unchanged.
   *  'parts' means that the handler itself forwards only what the controller has to decide. */
  readonly forwards: 'no' | 'whole' | 'parts'
  /** With 'whole': whether `handle` gets this request on the broker too, and forwards it by itself. */
  isCheckedFirst(request: RequestOf<A>): boolean
  /** The most array elements in one request, however much memory there is. */
  readonly elementsMax: number
}

/** The `elementsMax` of requests that may name all partitions of a broker or of a group, and take little time for each. */
export const ALL_THAT_FIT = Number.POSITIVE_INFINITY
/** The default of `elementsMax`. It keeps the time short in which one request stops all others. */
const SLOW_ELEMENTS_MAX = 40_000

/** The fields of a handler that have defaults. */
type Optional = 'isBulky' | 'isOfBroker' | 'forwards' | 'isCheckedFirst' | 'refuse' | 'elementsMax'

type Definition<A extends Api, Key extends string> = Pick<Handler<A, Key>, 'api' | 'permissions'> &
  NoInfer<Pick<Handler<A, Key>, 'guard' | 'handle'> & Partial<Pick<Handler<A, Key>, Optional>>>

const NO = (): boolean => false

/** Defines an API. The keys of `permissions` are the only ones that `guard` can ask for. */
export function handler<A extends Api, Key extends string>(definition: Definition<A, Key>): Handler<A, Key> {
  const {
    api,
    permissions,
    guard,
    handle,
    isBulky = false,
    isOfBroker = NO,
    forwards = 'no',
    refuse = null
  } = definition
  const { elementsMax = SLOW_ELEMENTS_MAX, isCheckedFirst = NO } = definition
  return { api, permissions, guard, handle, isBulky, isOfBroker, forwards, isCheckedFirst, refuse, elementsMax }
}

/** Puts the guard in front of `handle`. Without an authorizer, `handle` is called directly. */
export function withGuard(unguarded: Handler): Handler {
  const { guard } = unguarded
  if (guard === null) return unguarded
  return {
    ...unguarded,
    handle: (request, context, services) =>
      services.authorizer.isEnabled
        ? guard(request, new Check(unguarded, context, services))
        : unguarded.handle(request, context, services)
  }
}
