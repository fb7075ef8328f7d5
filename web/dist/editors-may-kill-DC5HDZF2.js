import{a as o}from"./chunk-EQ4LAYTK.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{o as letEditorsKill};
