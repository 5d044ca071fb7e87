// Draws the headline figures as an SVG image, with one bar chart for each line. Each has its own scale, which begins at zero.
import { COLUMNS, type Line, textOf } from './figures.ts'

/** For each column. They also differ in brightness. */
const COLORS = ['#c3c9d1', '#6e7885', '#0b5cd5'] as const
const MARGIN = 20
const PANELS_PER_ROW = 2
const PANEL_WIDTH = 430
const NAME_WIDTH = 160
const BAR_WIDTH_MAX = 190
const BAR_HEIGHT = 14
const LINE_HEIGHT = 19

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<text x="${x}" y="${y}"${attributes}>${escaped}</text>`
}

function panelOf({ what, unit, values }: Line, names: readonly string[], x: number, y: number): string[] {
  const bars = values.flatMap((value, column) => (value === null ? [] : { value, column }))
  const largest = Math.max(...bars.map(each => each.value))
  return [
    text(x, y, `${what} (${unit === 's' ? 'seconds; lower is better' : unit})`, ' font-weight="bold"'),
    ...bars.flatMap(({ value, column }, index) => {
      const middle = y + (index + 1) * LINE_HEIGHT
      const width = Math.max(1, Math.round((BAR_WIDTH_MAX * value) / largest))
      const corner = `x="${x + NAME_WIDTH}" y="${middle - BAR_HEIGHT / 2}"`
      return [
        text(x, middle, names[index]!),
        `<rect ${corner} width="${width}" height="${BAR_HEIGHT}" fill="${COLORS[column]}"/>`,
        text(x + NAME_WIDTH + width + 5, middle, textOf(value, unit))
      ]
    })
  ]
}

export function chartOf(lines: readonly Line[], caption: string): string {
  const sections = [
    {
      heading: 'A Node.js application on three nodes',
      names: COLUMNS,
      panels: lines.filter(each => each.values[0] !== null)
    },
    {
      heading: 'A load generator on one node',
      names: ['Kafka', 'moldau'],
      panels: lines.filter(each => each.values[0] === null)
    }
  ]
  const elements: string[] = []
  let y = MARGIN
  for (const { heading, names, panels } of sections.filter(each => each.panels.length > 0)) {
    elements.push(text(MARGIN, y, heading, ' font-size="16" font-weight="bold"'))
    y += 1.5 * LINE_HEIGHT
    for (let first = 0; first < panels.length; first += PANELS_PER_ROW) {
      const row = panels.slice(first, first + PANELS_PER_ROW)
      elements.push(...row.flatMap((line, index) => panelOf(line, names, MARGIN + index * PANEL_WIDTH, y)))
      y += (names.length + 2) * LINE_HEIGHT
    }
  }
  const size = `width="${2 * MARGIN + PANELS_PER_ROW * PANEL_WIDTH}" height="${y + MARGIN}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="Helvetica, Arial, sans-serif" font-size="12">`,
    '<title>moldau and Apache Kafka</title>',
    '<style>text { dominant-baseline: central; fill: #1f2328 }</style>',
    // The page that shows the image may be dark.
    `<rect ${size} fill="white"/>`,
    ...elements,
    text(MARGIN, y, caption),
    '</svg>\n'
  ].join('\n')
}
