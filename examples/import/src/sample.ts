/** Returns a CSV file of customers. Of each 1,000 rows, one is invalid, and one fails in its handler. */
export function sampleFile(rows: number): string {
  const lines = Array.from({ length: rows }, (_, i) => {
    const domain = { 300: ".example.org", 800: "@closed.example" }[i % 1_000] ?? "@example.org";
    return `customer-${i}${domain},Customer ${i}\n`;
  });
  return `email,name\n${lines.join("")}`;
}
