import{Ib as o}from"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{o as Flag};
