// Groups the items of a list, for example partitions by their topic or leader.

/** `Map.groupBy`, with a type which says that no group is empty. */
export function groupedBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, [T, ...T[]]> {
  return Map.groupBy(items, each => keyOf(each)) as Map<K, [T, ...T[]]>
}
