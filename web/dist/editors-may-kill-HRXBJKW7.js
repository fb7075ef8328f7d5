import{a as o}from"./chunk-4COYCUI6.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{o as letEditorsKill};
