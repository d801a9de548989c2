// Lists what a program can import from the package: each declaration and each of its members on a line.
import { readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { Declaration, Node } from "typescript";

const load = createRequire(import.meta.url);
const ts: typeof import("typescript") = load("typescript"); // `import` would scan the compiler for its exports
const printer = ts.createPrinter({ removeComments: true });

const textOf = (node: Node) =>
  printer
    .printNode(ts.EmitHint.Unspecified, node, node.getSourceFile())
    .replace(/\s+/g, " ")
    .replace(/^export |;$/g, "");

function linesOf(name: string, node: Declaration): string[] {
  if (!ts.isClassDeclaration(node) && !ts.isInterfaceDeclaration(node)) return [`${name}: ${textOf(node)}`];
  const kind = ts.isClassDeclaration(node) ? "class" : "interface";
  const parameters = node.typeParameters ? `<${node.typeParameters.map(textOf).join(", ")}>` : "";
  const bases = node.heritageClauses?.map(textOf).join("") ?? "";
  return [`${name}: ${kind}${parameters}${bases}`, ...node.members.map((member) => `${name} > ${textOf(member)}`)];
}

/** `root` is the folder of the installed package. */
export function publicNames(root: string): string[] {
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((file) => /\.d\.[cm]ts$/.test(file));
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, noResolve: true, types: [] };
  const program = ts.createProgram({ rootNames: files.map((file) => join(root, file)), options });
  const checker = program.getTypeChecker();
  const lines = new Set<string>();
  for (const [path, target] of Object.entries<any>(load(join(root, "package.json")).exports)) {
    const module = join("concordat-sdk", path);
    for (const name of Object.keys(load(join(root, target.default ?? target)))) lines.add(`${module} ${name}: value`);
    for (const file of Object.values<string>(target.types ?? [target.replace(/cjs$/, "d.cts")])) {
      const source = checker.getSymbolAtLocation(program.getSourceFile(join(root, file))!)!;
      for (const symbol of checker.getExportsOfModule(source)) {
        const { declarations } = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
        for (const line of declarations!.flatMap((node) => linesOf(`${module} ${symbol.name}`, node))) lines.add(line);
      }
    }
  }
  return [...lines].sort();
}
