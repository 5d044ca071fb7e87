// The search field: a text that occurs anywhere in a record, or conditions such as `key=customer-7 and value.total=12`.

const CONDITION = /^(any|key|value|(key|value)\.[^=~\s]+|header:[^=~]+)[=~]/

/** Converts the search text to filters in the syntax of /api and `--filter`. */
export function filtersOf(typed: string): readonly string[] {
  const text = typed.trim()
  if (text === '') return []
  const parts = text.split(/\s+and\s+/i)
  return parts.every(each => CONDITION.test(each)) ? parts : [`any=*${text}*`]
}
