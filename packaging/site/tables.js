// On a phone, site.css puts the cells of a row below each other. This script gives each cell its column's heading.
for (const table of document.querySelectorAll('main table')) {
  const headings = [...table.querySelectorAll('thead th')].map(heading => heading.textContent.trim());
  for (const cell of table.querySelectorAll('tbody td')) {
    if (headings[cell.cellIndex]) cell.dataset.heading = headings[cell.cellIndex];
  }
}
