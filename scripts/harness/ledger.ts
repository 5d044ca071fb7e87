// Compares what producers have sent, what a log contains, and what consumers have read. Pure.

/** An offset, or a text such as `PARTITION@OFFSET` in a ledger of several partitions. */
type Position = number | string

/** A record is known by its value, so each send needs new values. A member that is omitted is not checked. */
export interface Ledger<Value> {
  /** In the order of the log. A position without a record may have the value undefined. */
  readonly log: Iterable<readonly [Position, Value | undefined]>
  /** A record without a position may be anywhere in the log. */
  readonly acknowledged?: Iterable<{ readonly value: Value; readonly position?: Position }>
  /** A producer's sequences must increase, and may have gaps. Undefined for a record whose order is not promised. */
  readonly orderOf?: (value: Value) => { readonly producer: number | string; readonly sequence: number } | undefined
  /** False for a record that was aborted or never sent. */
  readonly mayBeStored?: (value: Value) => boolean
  /** What a group has read. It must equal the log. */
  readonly consumed?: ReadonlyMap<Position, Value>
}

export interface Violation<Value> {
  readonly kind: 'lost' | 'duplicated' | 'reordered' | 'unexpected' | 'misread' | 'unread'
  readonly value: Value | undefined
  /** Begins with `@POSITION`, if that is known. */
  readonly text: string
}

type Log<Value> = ReadonlyMap<Position, Value | undefined>

/** Returns the violations of the given kinds, or of all. Each copy of a record after the first is one violation. */
export function violationsOf<Value>(ledger: Ledger<Value>, ...kinds: Violation<Value>['kind'][]): Violation<Value>[] {
  const log = new Map(ledger.log)
  const all = [...checkAcknowledged(log, ledger), ...checkStored(log, ledger), ...checkConsumed(log, ledger)]
  return all.filter(({ kind }) => kinds.length === 0 || kinds.includes(kind))
}

/** For a log that may contain only these values, in this order. */
export function onlyInOrder<Value>(values: readonly Value[]): Pick<Ledger<Value>, 'orderOf' | 'mayBeStored'> {
  const orders = new Map(values.map((value, sequence) => [value, { producer: 0, sequence }]))
  return { orderOf: value => orders.get(value), mayBeStored: value => orders.has(value) }
}

function* checkAcknowledged<Value>(log: Log<Value>, { acknowledged = [] }: Ledger<Value>): Iterable<Violation<Value>> {
  const stored = new Set(log.values())
  for (const { value, position } of acknowledged) {
    if (position === undefined) {
      if (!stored.has(value)) yield { kind: 'lost', value, text: `${value} was acked, and is not in the log` }
    } else if (log.get(position) !== value) {
      yield { kind: 'lost', value, text: `@${position}: ${value} was acked, the log has ${log.get(position)}` }
    }
  }
}

function* checkStored<Value>(log: Log<Value>, { orderOf, mayBeStored }: Ledger<Value>): Iterable<Violation<Value>> {
  const seen = new Set<Value>()
  const newest = new Map<number | string, { value: Value; sequence: number }>()
  for (const [position, value] of log) {
    if (value === undefined) continue
    const record = `@${position}: ${value}`
    if (seen.has(value)) {
      yield { kind: 'duplicated', value, text: `${record} is stored again` }
      continue
    }
    seen.add(value)
    if (mayBeStored?.(value) === false) yield { kind: 'unexpected', value, text: `${record} must not be in the log` }
    const order = orderOf?.(value)
    if (order === undefined) continue
    const before = newest.get(order.producer)
    if (before !== undefined && order.sequence < before.sequence) {
      yield { kind: 'reordered', value, text: `${record} of producer ${order.producer} comes after ${before.value}` }
    } else {
      newest.set(order.producer, { value, sequence: order.sequence })
    }
  }
}

/** Reports only the first unread position, because a group that has stopped leaves all later ones unread too. */
function* checkConsumed<Value>(log: Log<Value>, { consumed }: Ledger<Value>): Iterable<Violation<Value>> {
  if (consumed === undefined) return
  for (const [position, value] of consumed) {
    if (log.get(position) === value) continue
    yield { kind: 'misread', value, text: `@${position}: a consumer read ${value}, the log has ${log.get(position)}` }
  }
  for (const [position, value] of log) {
    if (consumed.has(position)) continue
    yield { kind: 'unread', value, text: `@${position}: no consumer of the group has read it` }
    return
  }
}
