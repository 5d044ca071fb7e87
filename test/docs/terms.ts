// The standard terms, and the words that must not replace them.

interface Banned {
  /** A pattern that is banned in all texts. */
  readonly always?: string
  /** A pattern that is banned only in help texts, because the pages have legitimate uses for it. */
  readonly inHelp?: string
}

const TERMS: Readonly<Record<string, Banned>> = {
  'acknowledged record': { always: 'confirmed records?' },
  authentication: { inHelp: 'logins?(?! module)|logs? in(?! the)' },
  backup: { always: 'back-ups?' },
  'certificate authority': { inHelp: '(?<!certificate )authority' },
  continue: { inHelp: 'go(es)? on' },
  corrupt: { inHelp: 'damaged?' },
  'CPU time': { always: 'processor time' },
  expensive: { always: 'dear(er|est)?' },
  fix: { always: 'mend(s|ed|ing)?' },
  fsync: { always: 'syncs|(un)?synced', inHelp: '(?<!in |of )sync' },
  'graceful shutdown': { always: '(clean|orderly) (stop|restart)s?' },
  'in-sync replicas': { always: 'in-sync sets?' },
  lookup: { always: 'look-ups?' },
  migrate: { always: 'move in' },
  'network partition': { always: 'cut links?' },
  'object store': { inHelp: 'the store' },
  permanently: { inHelp: 'for good' },
  permissions: { always: 'rights' },
  'power failure': { always: 'power cuts?' },
  quarantine: { inHelp: 'sets? aside' },
  rollback: { always: 'ways? back' },
  'simulated cloud latency': { always: 'rented' },
  single: { always: 'lone' },
  'snapshot or truncation': { inHelp: 'cuts?' },
  'soft-deleted topic': { always: 'kept topics?' },
  'stock kafkajs': { always: '(unchanged|plain) kafkajs' },
  takeover: { always: 'take-overs?' },
  timeout: { always: 'time-outs?', inHelp: 'time limit' },
  unhealthy: { always: 'sick(ness)?' }
}

/** Released names may contain any word, and appear in code spans, link targets and the marks of generated tables. */
export function nonstandardInPage(prose: string): string[] {
  const text = prose.replace(/`[^`]*`|\]\([^)]*\)|<!--.*?-->/g, '|')
  return find(text, 'always', pattern => `\\b(${pattern})\\b`)
}

/** Skips words that are part of the name of a flag or a setting. */
export function nonstandardInHelp(text: string): string[] {
  const outsideNames = (pattern: string) => `(?<![\\w.-])(${pattern})(?![.-]?\\w)`
  return [...find(text, 'always', outsideNames), ...find(text, 'inHelp', outsideNames)]
}

function find(text: string, scope: keyof Banned, delimited: (pattern: string) => string): string[] {
  const line = text.replace(/\s+/g, ' ')
  return Object.entries(TERMS).flatMap(([term, { [scope]: pattern }]) => {
    if (pattern === undefined) return []
    const words = line.match(new RegExp(delimited(pattern), 'gi')) ?? []
    return words.map(word => `${word} -> ${term}`)
  })
}
