import{a as o,b as r,c as m}from"./chunk-RWTEE37C.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
