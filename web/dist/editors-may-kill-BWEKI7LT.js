import{a as o}from"./chunk-5NEPKSRI.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{o as letEditorsKill};
