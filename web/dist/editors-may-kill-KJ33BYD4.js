import{a as o}from"./chunk-V2IDQWHK.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{o as letEditorsKill};
