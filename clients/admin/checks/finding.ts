// One result of a check of `moldau doctor`.

export interface Finding {
  /** A problem makes requests of clients fail now. A warning means that something may make them fail later. */
  readonly level: 'ok' | 'warning' | 'problem'
  readonly text: string
  /** The advice to the user. */
  readonly advice?: string
}

/** Formats a list as "orders-0, orders-1 and 5 more". */
export function listed(names: readonly string[], most = 4): string {
  if (names.length <= most + 1) return names.join(', ')
  return `${names.slice(0, most).join(', ')} and ${names.length - most} more`
}
