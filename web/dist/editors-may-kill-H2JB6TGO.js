import{a as o}from"./chunk-GTKC56SZ.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{o as letEditorsKill};
