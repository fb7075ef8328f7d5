import{a as o}from"./chunk-XFZOND2O.js";import"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{o as letEditorsKill};
