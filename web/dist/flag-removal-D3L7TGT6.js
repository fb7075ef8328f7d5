import{v as o}from"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{o as removeFlags};
