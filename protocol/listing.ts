// Shortens lists in messages, whose length must not depend on the size of a cluster.

/** Stands for the items that are left out. */
export function andMore(count: number): string {
  return `and ${count} more`
}

/** Such as "orders-0, orders-1 and 5 more". `show` is called only for the items that are named. */
export function listed<T>(items: readonly T[], most = 4, show: (item: T) => string = String): string {
  const names = shownOf(items, most).map(item => show(item))
  const rest = items.length - names.length
  return rest === 0 ? names.join(', ') : `${names.join(', ')} ${andMore(rest)}`
}

/** The first lines, and a line that counts the others. */
export function firstLines(lines: readonly string[], most: number): string[] {
  const shown = shownOf(lines, most)
  const rest = lines.length - shown.length
  return rest === 0 ? shown : [...shown, andMore(rest)]
}

/** A single further item is shown too, because "and 1 more" takes as much room. */
function shownOf<T>(items: readonly T[], most: number): T[] {
  return items.slice(0, items.length === most + 1 ? items.length : most)
}
