import{Ib as o}from"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{o as Flag};
