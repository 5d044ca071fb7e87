// The headers of a record as the user types them, one on each line.

/** The name ends at the first `=`, or at a colon before a space, as in HTTP. */
const HEADER = /^([^=]+?)(?:=|:\s)(.*)$/s

interface TypedHeaders {
  /** Null if a line is not a header. */
  readonly data: { key: string; value: string }[] | null
  readonly error: string | null
}

export function headersIn(text: string): TypedHeaders {
  const data: { key: string; value: string }[] = []
  for (const line of text.split('\n').map(each => each.trim())) {
    if (line === '') continue
    const [, name, value = ''] = HEADER.exec(line) ?? []
    if (name === undefined) return { data: null, error: `'${line}' is not a header; write name=value` }
    data.push({ key: name.trim(), value: value.trim() })
  }
  return { data, error: null }
}
