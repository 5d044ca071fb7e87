// Joins the metrics of several brokers into one text, in which each sample has the label `node`.

const LINES_PER_PIECE = 256

/** Groups the samples by metric, because Prometheus allows only one HELP and TYPE line per metric, followed by all of
 *  its samples. */
export function mergedMetrics(brokers: readonly { readonly nodeId: number; readonly text: string }[]): string[] {
  const metrics = new Map<string, { readonly head: Set<string>; readonly samples: string[] }>()
  for (const { nodeId, text } of brokers) {
    let samples: string[] = []
    for (const line of text.split('\n')) {
      const name = /^# \w+ (\w+)/.exec(line)?.[1]
      if (name !== undefined) {
        const metric = metrics.get(name) ?? { head: new Set(), samples: [] }
        metrics.set(name, metric)
        metric.head.add(line)
        samples = metric.samples
      } else if (line !== '') samples.push(labelled(line, nodeId))
    }
  }
  const lines = [...metrics.values()].flatMap(({ head, samples }) => [...head, ...samples])
  const pieces: string[] = []
  for (let at = 0; at < lines.length; at += LINES_PER_PIECE) {
    pieces.push(`${lines.slice(at, at + LINES_PER_PIECE).join('\n')}\n`)
  }
  return pieces
}

function labelled(line: string, nodeId: number): string {
  const valueAt = line.lastIndexOf(' ')
  const open = line[valueAt - 1] === '}' ? `${line.slice(0, valueAt - 1)},` : `${line.slice(0, valueAt)}{`
  return `${open}node="${nodeId}"}${line.slice(valueAt)}`
}
