// Names of subjects and contexts (Confluent's QualifiedSubject). `:.name:subject` lies in the context `.name`, and a
// name without that prefix in the default context. A scope is what has a config and a mode: a subject, a context
// (`:.name:`), or the default context, whose scope is the empty string.

export const DEFAULT_CONTEXT = '.'
export const ALL_CONTEXTS = '*'
/** The config and the mode of this scope apply to all contexts. */
export const GLOBAL_SCOPE = ':.__GLOBAL:'

export interface Qualified {
  readonly context: string
  /** Empty for the context itself. */
  readonly name: string
}

const PREFIX = /^:(\.[^:]*|\*(?=:))(?::|$)/

export function split(subject: string, defaultContext: string = DEFAULT_CONTEXT): Qualified {
  const prefix = subject.startsWith(':') ? PREFIX.exec(subject) : null
  if (prefix === null) return { context: defaultContext, name: subject }
  return { context: prefix[1] as string, name: subject.slice(prefix[0].length) }
}

export function join({ context, name }: Qualified): string {
  return context === DEFAULT_CONTEXT ? name : `:${context}:${name}`
}

/** The one spelling under which a subject is stored. */
export const qualify = (subject: string, defaultContext?: string): string => join(split(subject, defaultContext))
export const contextOf = (subject: string): string => split(subject).context
export const scopeOf = (context: string): string => join({ context, name: '' })
export const isContextScope = (scope: string): boolean => split(scope).name === ''

/** Whether `subject` is `scope`, or lies in the context that `scope` is. */
export function isInScope(subject: string, scope: string): boolean {
  return isContextScope(scope) ? contextOf(subject) === contextOf(scope) : subject === scope
}

/** The parts of a subject that has the form `TOPIC-key`, `TOPIC-value` or `TOPIC-RECORD`. */
export function topicAndSuffix(subject: string): { readonly topic: string; readonly suffix: string } | null {
  const { name } = split(subject)
  const dash = name.lastIndexOf('-')
  const suffix = name.slice(dash + 1)
  return dash > 0 && /^[A-Za-z_][\w.]*$/.test(suffix) ? { topic: name.slice(0, dash), suffix } : null
}

export const isForKeysOrValues = (subject: string): boolean => /.-(key|value)$/.test(split(subject).name)

/** What tells `orders-Order`, which is named after a topic and a record, from `orders-archive`, which is not. */
export interface Evidence {
  readonly hasTopic: (name: string) => boolean
  /** Whether the subject's schema has a record of this name. Null if no schema is known. */
  readonly hasRecord: (name: string) => boolean | null
}

/** The topic whose ACLs a subject follows: that of `TOPIC-key`, `TOPIC-value` and `TOPIC-RECORD`. Any other subject
 *  counts as a topic of its own name. */
export function topicOf(subject: string, { hasTopic, hasRecord }: Evidence): string {
  const { name } = split(subject)
  const parts = topicAndSuffix(subject)
  if (parts === null || isForKeysOrValues(subject)) return parts?.topic ?? name
  const { topic, suffix } = parts
  const isFullName = /\.[A-Z]\w*$/.test(suffix)
  // Nobody gets the subject `orders-shop.Order` by creating a topic of that name.
  if (hasTopic(name)) return isFullName && hasRecord(suffix) ? topic : name
  return isFullName || (hasRecord(suffix) ?? /^[A-Z]/.test(suffix)) ? topic : name
}
