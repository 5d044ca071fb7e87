// The results of the checks of a cluster, and their order.

export interface Finding {
  /** A problem makes requests of clients fail now. A warning means that something may make them fail later. */
  readonly level: 'ok' | 'warning' | 'problem'
  readonly text: string
  /** The advice to the user. */
  readonly advice?: string
  /** Set if the finding only says that a check could not be made. */
  readonly isUnchecked?: true
  /** Set if a lack of permissions is the reason for that. */
  readonly isDenied?: true
  readonly about?: Subjects
}

/** What a finding is about. The console links to these, and finds the cause of a finding by them. */
interface Subjects {
  readonly brokers?: readonly number[]
  readonly topics?: readonly string[]
  readonly group?: string
  /** The brokers whose replicas the partitions lack. */
  readonly missingBrokers?: readonly number[]
}

export function aboutGroup(group: string, findings: readonly Finding[]): Finding[] {
  return findings.map(each => ({ ...each, about: { group } }))
}

export interface NamedFinding extends Finding {
  readonly check: string
}

export function named(check: string, findings: readonly Finding[]): readonly NamedFinding[] {
  return findings.map(each => ({ check, ...each }))
}

const NOT_CHECKED = ' were not checked: '

export function unchecked(check: string, reason: string): Finding {
  return { level: 'warning', text: check + NOT_CHECKED + reason, isUnchecked: true }
}

/** A fault in one of these can cause the faults in the following ones. */
const PROBLEMS = [
  'certificates',
  'store',
  'disks',
  'damage',
  'voters',
  'partitions',
  'transactions',
  'queues',
  'mirrors'
]
/** A wrong clock can explain other findings. What holds clients back already comes before what may do so later. */
const WARNINGS = [
  'clocks',
  'voters',
  'transactions',
  'queues',
  'partitions',
  'groups',
  'mirrors',
  'store',
  'disks',
  'certificates'
]

/** Returns the causes, then problems, warnings, what was not checked, and what is in order. */
export function ordered(causes: readonly NamedFinding[], others: readonly NamedFinding[]): readonly NamedFinding[] {
  const placeIn = (checks: readonly string[], check: string): number =>
    checks.includes(check) ? checks.indexOf(check) : checks.length
  const rankOf = ({ level, check, isUnchecked }: NamedFinding): number => {
    if (level === 'problem') return placeIn(PROBLEMS, check)
    return level === 'ok' ? 300 : isUnchecked ? 200 : 100 + placeIn(WARNINGS, check)
  }
  return [...causes, ...joined(others).toSorted((a, b) => rankOf(a) - rankOf(b))]
}

/** Makes one finding of the checks that were left out for the same reason. */
function joined(findings: readonly NamedFinding[]): readonly NamedFinding[] {
  const reasonOf = ({ text }: Finding): string => text.slice(text.indexOf(NOT_CHECKED))
  return findings.flatMap(finding => {
    if (!finding.isUnchecked) return finding
    const same = findings.filter(each => each.isUnchecked && reasonOf(each) === reasonOf(finding))
    if (same[0] !== finding) return []
    const subjects = same.map(({ text }) => text.slice(0, text.indexOf(NOT_CHECKED))).join(', ')
    return { ...finding, text: subjects.replace(/, (?!.*(, | and ))/, ' and ') + reasonOf(finding) }
  })
}
