import{a as o,b as r,c as m}from"./chunk-IIBG34FP.js";import"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
