import{t as o}from"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{o as removeFlags};
